package cluster

import (
	"iter"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// overlayParts holds the components that the overlay reads.
type overlayParts struct {
	id, name string
	journal  *journal.Journal
	sessions *local.Sessions
	registry *fsm.Registry
	reads    *reads.Reads
	seen     *duties.Seen
	log      raft.LogStore
	// lastStored is the last log index that was on disk at the start.
	lastStored uint64
}

func newOverlay(cfg Config, p overlayParts) *local.State {
	return local.New(local.Config{
		ID:                p.id,
		Name:              p.name,
		Grace:             cfg.ReplicaGrace,
		TombstoneLifetime: cfg.TombstoneLifetime,
		LossDelay:         duties.LossDelay(cfg.RaftTimeout),
		Journal:           p.journal,
		Sessions:          p.sessions,
		Registry:          p.registry,
		Replication:       p.reads,
		Stored:            p.stored,
		TombstoneSince:    p.tombstoneSince,
		Log:               cfg.Logger,
	})
}

// stored implements local.Config.Stored. It stops at the first entry that it cannot read, which Raft
// may have replaced in the meantime.
func (p overlayParts) stored(after uint64) iter.Seq[local.StoredEntry] {
	return func(yield func(local.StoredEntry) bool) {
		for index := after + 1; index <= p.lastStored; index++ {
			var entry raft.Log
			if p.log.GetLog(index, &entry) != nil {
				return
			}
			millis := entry.AppendedAt.UnixMilli() //nolint:forbidigo // See storedTombstoneSince.
			stored := local.StoredEntry{Index: index, Millis: millis, Data: entry.Data}
			if entry.Type == raft.LogCommand && !yield(stored) {
				return
			}
		}
	}
}

// tombstoneSince implements local.Config.TombstoneSince.
func (p overlayParts) tombstoneSince(state *fsm.State, e fsm.Event) time.Time {
	if since := p.seen.Tombstones.Seen(e.ID); !since.IsZero() {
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
