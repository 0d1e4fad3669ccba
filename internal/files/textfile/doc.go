// Package textfile reads text files that people write, whatever editor they use. It knows no
// format, imports only the standard library, and starts no goroutine.
package textfile
