// Package subprocess runs programs for tests and for the modules e2e, bench and deploy/check, and
// finds free ports for them. raftlookupd and lookupctl do not use it. Each Process has one
// goroutine, which ends with the program.
package subprocess
