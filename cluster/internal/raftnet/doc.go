// Package raftnet is the network transport for hashicorp/raft.
//
// Transport speaks the library's own wire format over the cluster port, and uses replica IDs as Raft
// addresses. Transport differs from the library's NetworkTransport in these ways:
//
//   - Inbound requests are read with bounded memory and are validated before Raft sees them (package
//     intake). Snapshots are spooled to disk and validated first. A late one is not installed.
//   - Failed replication is retried promptly, instead of triggering the library's backoff.
//   - Large requests are split, and time out only when no data moves.
//   - Pipelining and the heartbeat fast path are disabled, and commit indexes are capped, to avoid bugs
//     that the librarybugs package demonstrates.
//   - A leader's heartbeats end as soon as it steps down.
//   - Each result is recorded, for failure detection (peers.Table) and for leader leases (LastContacts).
//
// DESIGN.md explains the trade-offs.
package raftnet
