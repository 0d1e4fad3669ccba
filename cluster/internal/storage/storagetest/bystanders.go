package storagetest

import (
	"path/filepath"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

// AddBystanders puts files into a data path that the replica must leave alone, as trees.AddBystanders
// does. Most of their names resemble those of the replica's own files.
func AddBystanders(t testing.TB, dir string) {
	t.Helper()
	trees.AddBystanders(t, dir, "nsqd.dat", "nsqd.dat.1.tmp", "settings.json", "other.db", "raft.db.bak",
		"raft.db.tmp.bak", "votes.bak", "keys.json.bak", "replica.json.bak", "incoming-orders.dat", "incoming.tmp",
		"snapshots.bak/1-1-1/state.bin", "abandoned-c0ffee00/raft.db", "1-1-1/notes")
}

// AddSnapshotBystanders is like AddBystanders for the data path's directory of snapshots.
func AddSnapshotBystanders(t testing.TB, dir string) {
	t.Helper()
	trees.AddBystanders(t, filepath.Join(dir, storage.SnapshotDir), "registry.snap", "notes.tmp", "0-0-1",
		"foreign/notes", "before-upgrade-2/notes", "1-1/notes", "1-1-1-1/notes", "1-1-1.bak/state.bin",
		"1-1-1.tmp.bak/state.bin", "work.tmp/notes", "2024-12-31/notes")
}
