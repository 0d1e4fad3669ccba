package cluster

import (
	"errors"
	"io"
	"io/fs"
	"iter"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/apply"
	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// readStored returns the registry that a data path holds, or nil if it belongs to no cluster. It writes nothing,
// and returns the error that opening would return for a data path that is damaged, in use or another replica's.
func readStored(cfg Config) (me storage.Identity, stored *fsm.State, err error) {
	data, err := storage.OpenUnchanged(cfg.DataPath)
	if errors.Is(err, fs.ErrNotExist) {
		return me, nil, nil
	} else if err != nil {
		return me, nil, err
	}
	defer data.Close()
	if me = data.Identity(); me.Cluster == "" || me.Phase == storage.Leaving {
		return me, nil, nil
	}
	if cfg.NameGiven && me.Name != cfg.Name {
		return me, nil, data.BelongsToAnother(cfg.Name)
	}
	contents, err := data.Verify()
	if err != nil {
		return me, nil, err
	}
	registry := fsm.New()
	var unusable error
	err = contents.Replay(
		func(_ raft.SnapshotMeta, state io.Reader) error { return registry.Restore(state) },
		func(entry *raft.Log) error {
			// Serve what precedes an unusable entry. Raft reports it, should it be committed.
			if entry.Type == raft.LogCommand && unusable == nil {
				_, unusable = registry.ApplyAt(apply.AppendedAt(entry), entry.Index, entry.Data)
			}
			return nil
		})
	return me, registry.State(), err
}

// storedEntries implements local.Config.Stored. It stops at the first entry that it cannot read, which Raft
// may have replaced in the meantime.
func (n *Node) storedEntries(after uint64) iter.Seq[local.StoredEntry] {
	return func(yield func(local.StoredEntry) bool) {
		r := n.replica.Load()
		for index := after + 1; r != nil && index <= r.self.start.lastIndex; index++ {
			var entry raft.Log
			if r.stores.Log.GetLog(index, &entry) != nil {
				return
			}
			stored := local.StoredEntry{Index: index, Millis: apply.AppendedAt(&entry), Data: entry.Data}
			if entry.Type == raft.LogCommand && !yield(stored) {
				return
			}
		}
	}
}

// tombstoneSince implements local.Config.TombstoneSince.
func (n *Node) tombstoneSince(state *fsm.State, e fsm.Event) time.Time {
	if since := n.seen.Tombstones.Seen(e.ID); !since.IsZero() {
		return since
	}
	return duties.TombstoneSetAt(state, e)
}
