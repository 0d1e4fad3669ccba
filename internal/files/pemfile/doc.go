// Package pemfile reads certificates and keys from PEM files. Like crypto/tls, it uses what it can and
// fails only if nothing usable is left. Unlike crypto/tls, it can report what it skipped, so that a CA
// does not go missing silently. It starts no goroutine, and imports only textfile and the standard library.
package pemfile
