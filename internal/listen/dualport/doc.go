// Package dualport accepts both plaintext and TLS connections on one port. It distinguishes them by
// the first byte, which is 0x16 for a TLS handshake (RFC 8446, section 5.1) and never for HTTP,
// nsqd's protocol or the replicas' handshake. It also reads client addresses from PROXY protocol
// headers.
//
// A Listener runs one goroutine that accepts, and one for each connection that Accept has not
// returned yet. Close stops all of them.
package dualport
