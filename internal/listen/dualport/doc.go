// Package dualport accepts plain and TLS connections on one port. It tells them apart by their first byte. That is 0x16
// for a TLS handshake (RFC 8446, 5.1), and never for HTTP, nsqd's protocol and the greeting of replicas. It also reads
// the client's address from the PROXY protocol of proxies.
//
// A Listener has one goroutine that accepts, and one for each connection until Accept has returned
// it. Close ends all of them.
package dualport
