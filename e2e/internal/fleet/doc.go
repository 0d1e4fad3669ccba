// Package fleet runs raftlookupd replicas, nsqds and consumers in a netlab. Each program has its
// own node and uses its default ports and timeouts.
//
// The package observes but does not assert, and does not import the testing package, so that both
// the test suites and the torture command can use it. A Watcher records when a replica fails to
// list an nsqd, and Until measures how long a condition takes to become true. A Fleet owns no
// goroutines. A Watcher owns one goroutine per replica until it is stopped.
package fleet
