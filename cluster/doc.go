// Package cluster runs one replica. The replica ties together Raft, gossip, the registry and the
// packages under cluster/internal.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// Everything that clients can see is in the registry (see the fsm package), which each replica builds
// from Raft's log. A Node serves clients: the tcpproto package calls OpenSession for each nsqd, and the
// httpapi package uses its other methods. Node.Attach adds the disk, Raft and gossip, which make it a Replica.
// DESIGN.md shows how data flows.
//
// The package guarantees the following:
//
//   - An acknowledged change stays in the journal until this replica has applied the change. If the
//     process dies first, the nsqd loses its connection and registers again.
//   - Each change is applied exactly once and in order, however often it is sent. But
//     a replica that cannot commit for a while sends only the net effect of its nsqds' commands.
//   - A local read waits only for changes made by this replica's own clients. The wait lasts at most
//     250 ms.
//   - A replica counts as up to date only once it has applied the entries that were committed. Receiving
//     heartbeats is not enough.
//   - When an nsqd disconnects, its session ends immediately, unless a replica may have caused the
//     disconnect. In that case the session becomes an orphan, and the nsqd stays in lookup results
//     for a grace period.
//   - A replica that runs on an outdated copy of its data path neither votes nor acknowledges entries,
//     provided that it can reach a peer that has seen it run with newer data.
//   - Nothing is written to a data path that is damaged or belongs to another replica.
//   - Inactivity timeouts for nsqds and replicas use the monotonic clock, and do not advance while this
//     process is suspended.
package cluster
