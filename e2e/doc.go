// Package e2e is the root of the black-box tests, which run the real raftlookupd together with the
// real nsqlookupd, nsqd, nsqadmin, nsq_to_file and go-nsq. The tests are in the suites below this
// directory and share the libraries in internal. README.md lists the suites and explains how to run
// them.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package e2e
