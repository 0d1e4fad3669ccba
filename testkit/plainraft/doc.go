// Package plainraft runs unmodified hashicorp/raft nodes for tests, to show what the library does by
// itself or with a single part of this project plugged in.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// A Network connects Nodes and Clients. A Client impersonates another server. The network is
// simulated, so tests can run in a synctest bubble. FaultLog injects disk faults. RejectOnce and
// HeartbeatDuringAWrite are scenarios that trigger library bugs. Each scenario is used both to
// prove the bug and to test the workaround.
package plainraft
