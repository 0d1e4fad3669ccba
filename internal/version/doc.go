// Package version holds the version of the programs and the form in which they print it.
//
// The version is a constant, not a value that the linker sets. So a plain `go build ./cmd/...` in a
// clone reports the same one as `make build`. Each release needs a commit that changes it.
package version
