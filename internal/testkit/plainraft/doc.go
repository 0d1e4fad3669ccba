// Package plainraft runs unmodified hashicorp/raft nodes for tests, to show what the library does by
// itself or with a single part of this project plugged in.
//
// A Network connects Nodes, and Clients that impersonate other servers. It is simulated, so tests can run
// in a synctest bubble. FaultLog injects disk faults. RefuseOnce and HeartbeatDuringAWrite are scenarios
// that the tests of a library bug and of its workaround share.
package plainraft
