// Package tlsclients records which clients still use plain HTTP and which fail the TLS handshake.
// The plain HTTP clients show an operator whether -tls-required would lock anyone out, and the
// failures show whether anyone is locked out already. Memory is bounded however many clients there
// are. The package starts no goroutine.
package tlsclients
