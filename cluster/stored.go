package cluster

import (
	"errors"
	"io"
	"io/fs"
	"iter"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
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
				_, unusable = registry.ApplyAt(appendedAt(entry), entry.Index, entry.Data)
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
			stored := local.StoredEntry{Index: index, Millis: appendedAt(&entry), Data: entry.Data}
			if entry.Type == raft.LogCommand && !yield(stored) {
				return
			}
		}
	}
}

// appendedAt returns when the leader wrote an entry.
//
//nolint:forbidigo // The history shows this time to operators.
func appendedAt(entry *raft.Log) int64 { return entry.AppendedAt.UnixMilli() }

// tombstoneSince implements local.Config.TombstoneSince.
func (n *Node) tombstoneSince(state *fsm.State, e fsm.Event) time.Time {
	if since := n.seen.Tombstones.Seen(e.ID); !since.IsZero() {
		return since
	}
	return storedTombstoneSince(state, e)
}

// storedTombstoneSince returns when a tombstone was set that this replica has found on its disk or in the
// log that it missed. Only the wall clock can tell. At worst, a wrong clock ends the tombstone early,
// whereas a restarted nsqlookupd always forgets it.
func storedTombstoneSince(state *fsm.State, e fsm.Event) time.Time {
	now := time.Now()
	records := state.History(history.Filter{
		Kind:     history.Tombstoned,
		Topic:    e.Topic,
		Producer: e.Producer.String(),
		Limit:    1,
	})
	if len(records) == 0 {
		return now
	}
	return now.Add(-max(0, now.Sub(records[0].Time)))
}
