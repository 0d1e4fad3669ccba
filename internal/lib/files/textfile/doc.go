// Package textfile reads hand-written text files, normalizing the encodings and line endings that
// different editors produce.
package textfile
