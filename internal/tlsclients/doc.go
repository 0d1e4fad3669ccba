// Package tlsclients records which clients still use plain HTTP and which fail the TLS handshake.
// The first tells an operator whether -tls-required would cut anyone off, and the second whether it
// has. Memory is bounded however many clients there are. The package starts no goroutine.
package tlsclients
