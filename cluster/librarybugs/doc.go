// Package librarybugs demonstrates the bugs in hashicorp/raft that this project works around.
// cluster/DESIGN.md lists them with their workarounds. When one of these tests fails, the library
// has been fixed and the workaround can be removed.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The tests are skipped unless LIBRARY_PROOFS=1, because only a new version of the library can
// change their results. `make library-proofs` runs them, and CI runs them nightly and when go.mod
// changes.
package librarybugs
