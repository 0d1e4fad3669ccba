// Package fsm implements the registry of topics, channels, sessions, producers and tombstones as a
// deterministic state machine that the Raft log drives.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// Header.AppendEntry and EncodeCommands encode Changes as log entries, and Registry.Apply applies
// them. A State serves reads, either as cached JSON bodies or as typed values, and a Head is a
// cheaper summary without topics. State.WriteTo and Registry.Restore write and read snapshots.
//
// The package does not use the clock, the network, the disk or Raft, and it does not log. Callers
// decide when an nsqd is inactive, a tombstone has expired or a replica is lost, and submit that
// decision as an entry. Callers also validate names with ValidName. The caller's journal numbers,
// queues and retries the changes. Effects that the rest of the program must act on are reported as
// Events.
//
// # Concurrency
//
// The package starts no goroutines. Apply, ApplyAt and Restore must be called from one goroutine at
// a time. Everything else is safe for concurrent use, and a State may be kept indefinitely.
//
// WriteTo and Restore block on their writer or reader. All other functions hold locks only briefly.
// Registry.State may wait for an entry that is being applied, but only if that entry is quick to
// apply.
//
// # Guarantees
//
//   - The same entries produce the same registry on every replica, whether or not the replica
//     restored a snapshot along the way. At a given index, fingerprints, snapshots and listings are
//     identical byte for byte. So are outcomes and events, except for Diverged, which depends on
//     how many fingerprints a replica remembers.
//   - A State is immutable and contains each entry either completely or not at all.
//   - A session ends only when its nsqd closes it, when another session of the same producer
//     replaces it, or when the leader expires its group of orphans. A detached session stays listed
//     until it ends in one of these ways, whatever happens to its replica.
//   - A stored log gives the same results in every release, in each entry format.
//   - Each journal change is applied exactly once and in order, however often it is delivered. A
//     rejected entry changes only the index.
//   - No entry or snapshot causes a panic, or an allocation much larger than the input. Apply fails
//     only with ErrCorrupt or ErrTooNew. Restore fails only with those errors or with its reader's
//     error. The registry is unchanged after an error.
//   - A client that calls Watch and then reads the state misses no change.
package fsm
