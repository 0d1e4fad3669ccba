// Package storage keeps what a replica has on disk: its identity, Raft's log, term and votes, and the snapshots.
//
// A DataPath is the locked folder of one replica. It holds the Identity (replica.json) and the numbers of the
// replica's starts (lives.json), and replaces small files durably. OpenStores verifies the log and the newest
// snapshot, and opens them as Stores. Nothing is written before both are found sound. OpenUnchanged and
// Verify read a data path without writing to it.
//
// An entry that Raft writes passes these stores, from the outside in:
//
//	SpaceGuard      refuses entries while the disk is full
//	TruncationWatch ends the replica when removed entries cannot be replaced
//	WatchedLog      ends the replica when writes hang or keep failing
//	AnchoredLog     keeps the log without holes, and answers for the last entry of a snapshot
//	coveredLog      keeps the terms that LogFile has in order, see VoteStore
//	CountedLog      counts the bytes of the log, and keeps the newest entries in memory
//	checksummedLog  adds a checksum to each entry, and verifies it
//	bbolt           raft.db
//
// The term and the votes pass WatchedStable and VoteStore into a file of their own. Snapshots pass SnapshotStore into
// the folder snapshots. Several of these stores exist because of a fault of hashicorp/raft; their comments name
// the issue.
//
// The package starts no goroutine of its own, apart from the timers of DiskWatch. It knows nothing of the
// network, of other replicas, or of what the registry does with an entry. It only asks fsm whether an entry
// and a snapshot can be read.
package storage
