// Package history keeps an audit trail of recent registry changes for operators: what was created
// or deleted, which nsqds connected and disconnected, and who requested it.
//
// A Log is filled from Raft log entries, so it is identical on every replica. Each kind of record
// has its own limit, set by the Kept constant. Where a kind covers both what operators do and
// what happens by itself, each of the two has that limit. Thousands of reconnecting nsqds or
// expiring channels therefore do not evict the record of who deleted a topic. A full Log uses up to
// 5 MiB with typical names and 38 MiB in the worst case, plus up to 16 MiB for the names that
// deletions removed. A replica with little memory keeps fewer of those names.
//
// The package starts no goroutines and does not read the clock.
package history
