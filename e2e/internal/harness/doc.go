// Package harness builds and runs the programs that the end-to-end suites test: raftlookupd,
// lookupctl, their last release, and NSQ's nsqlookupd, nsqd, nsqadmin and nsq_to_file.
//
// A suite is a package directly below e2e whose TestMain calls [Main]. Its tests start programs in
// one of two ways:
//
//   - On loopback ports, with [StartRaftlookupd], [NewCluster], [StartNsqd] and the like. This needs
//     no privileges, and clusters run with shortened timeouts.
//   - In network namespaces, with [NewFleet]. Every program gets its own address and default flags,
//     and the test can partition the network. This needs root.
//
// The harness sees a replica only from the outside: through its command line, ports, signals, log
// and data path. Every program is killed when the test that started it finishes, and the test fails
// if a replica has logged a panic, a data race or a secret.
//
// Functions that take a *testing.T fail the test themselves and must be called from the test's
// goroutine. Functions that check a condition return an error that describes the mismatch, so that
// they can be passed to [Eventually] and [Throughout].
package harness
