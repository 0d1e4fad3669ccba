// Package certs issues certificates, loads them for crypto/tls, and reloads them when their files
// change. It also explains failed handshakes to operators. It starts no goroutines.
package certs
