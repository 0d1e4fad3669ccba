// Package dualport accepts both plaintext and TLS connections on one port, and tells them apart by
// the first byte. A TLS handshake starts with 0x16 (RFC 8446, section 5.1), whereas HTTP, nsqd's
// protocol and the replicas' handshake never do. The package also reads client addresses from PROXY
// protocol headers.
//
// A Listener runs one goroutine that accepts, and one for each connection that Accept has not
// returned yet. Close stops all of them.
package dualport
