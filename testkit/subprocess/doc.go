// Package subprocess runs child processes for tests and benchmarks, and finds free ports for them.
// raftlookupd and lookupctl do not import it. Each Process owns one goroutine, which exits with the
// child.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package subprocess
