// Package history keeps an audit trail of recent registry changes for operators: what was created
// or deleted, which nsqds connected and disconnected, and who requested it.
//
// A Log is filled from Raft log entries, so it is identical on every replica. Each kind of record
// has its own limit, set by the Kept constant. A storm of one kind, such as thousands of
// reconnecting nsqds, therefore does not evict the record of who deleted a topic. A full Log uses
// up to 4 MiB with typical names and 28 MiB in the worst case.
//
// The package starts no goroutines and does not read the clock.
package history
