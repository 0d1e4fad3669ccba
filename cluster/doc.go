// Package cluster runs one replica. It connects Raft, gossip, the registry and the packages under
// cluster/internal.
//
// This package is not a supported API, and may change in any release. The only supported Go API of this
// module is package discovery.
//
// Everything that clients can see is in the registry (package fsm), which each replica builds from Raft's
// log. Open starts a Replica. Package tcpproto calls OpenSession for each nsqd, and package httpapi uses
// the other methods. Recover works on the data path of a stopped replica. DESIGN.md shows how data flows.
//
// The package guarantees the following:
//
//   - An acknowledged change stays in the journal until this replica has applied it. If the process dies
//     first, the nsqd loses its connection and registers again.
//   - Each change is applied exactly once and in order, however often it is sent.
//   - A local read waits only for changes made by this replica's own clients, and for 250 ms at most.
//   - A replica counts as up to date only once it has applied the entries that were committed. Receiving
//     heartbeats is not enough.
//   - A session ends immediately only if the nsqd's disconnect cannot have been a replica's fault.
//     Otherwise the session becomes an orphan, and stays listed for the grace period.
//   - A replica on an outdated copy of its data path neither votes nor acknowledges entries, provided that
//     a reachable replica knows the newer history.
//   - Nothing is written to a data path that is damaged or belongs to another replica.
//   - Inactivity timeouts for nsqds and replicas use the monotonic clock, and do not advance while this
//     process is suspended.
package cluster
