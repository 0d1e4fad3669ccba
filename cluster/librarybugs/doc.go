// Package librarybugs proves that the bugs of hashicorp/raft are there for which this project has
// workarounds: the table in DESIGN.md of package cluster has a row for each. A test that fails says
// that the library was mended, and that its workaround can go.
//
// `make library-proofs` runs the tests, after go.mod has changed and at night. Without
// LIBRARY_PROOFS=1 they are skipped, because nothing in this project can change their result.
package librarybugs
