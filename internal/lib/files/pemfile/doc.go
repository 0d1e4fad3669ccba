// Package pemfile reads certificates and keys from PEM files. Unlike crypto/tls, it rejects a file with a
// damaged block, so that no certificate goes missing silently. It starts no goroutines.
package pemfile
