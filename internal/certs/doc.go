// Package certs issues certificates, loads them for crypto/tls, and reloads them when their files
// change. It also works out how long their chains are valid, and explains failed handshakes to
// operators. It starts no goroutines.
package certs
