// Package compat tests that raftlookupd is a drop-in replacement for nsqlookupd. It compares the
// responses of the two programs, runs NSQ's own programs and test cases against raftlookupd, and
// checks flags, configuration files and exit codes.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package compat
