// Package storage holds a replica's persistent state: its identity, the Raft log, the term and vote,
// and snapshots.
//
// A DataPath is the locked data directory of one replica. The DataPath holds the Identity and the
// start history, and replaces small files atomically. OpenStores verifies the log and the newest
// snapshot and opens them as Stores; nothing is written until both have passed verification.
// OpenUnchanged and Verify inspect a data path without writing to it.
//
// An entry that Raft appends passes through these layers, outermost first:
//
//	ConfigurationWatch  shuts a leader down if it cannot write a configuration
//	SpaceGuard          rejects entries while the disk is full or has failed, and repeats reads
//	TruncationWatch     repeats the write that replaces truncated entries
//	WatchedLog          reports the writes that hang or fail to the Space
//	AnchoredLog         prevents holes, and stands in for the last entry of a snapshot
//	coveredLog          keeps the term in raft.db ahead of the entries; see VoteStore
//	CountedLog          tracks the size of the log, and caches the newest entries
//	checksummedLog      adds and verifies a checksum for each entry
//	syncedBolt          shields the process from the memory map, and reopens after a failed write
//	bbolt               raft.db
//
// The term and the vote go through WatchedStable and VoteStore to a separate file, and snapshots go
// through SnapshotStore. Several layers work around bugs in hashicorp/raft; their comments name the
// upstream issue.
//
// The package starts no goroutines, other than the timers of writes, and knows nothing about the
// network or other replicas. The fsm package is used only to check that entries and snapshots can
// be decoded.
package storage
