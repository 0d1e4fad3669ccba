package cluster

import (
	"log/slog"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/limits"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// dispatcher delivers the effects of applied entries to the other components. raftFSM calls the
// dispatcher on Raft's apply goroutine, so the dispatcher's methods must not block.
type dispatcher struct {
	data     *storage.DataPath
	stores   *storage.Stores
	registry *fsm.Registry
	peers    *peers.Table
	log      *slog.Logger
	seen     *duties.Seen
	local    *local.State
	limiter  *limits.Limiter
	// fail shuts this replica down.
	fail func(error)

	// divergences counts how many checkpoints since this replica started have shown a mismatch
	// between its registry's fingerprint and the leader's.
	divergences atomic.Int64

	// diverges is set when the registry's fingerprint differs from the leader's. The flag is
	// cleared when a snapshot replaces the registry.
	diverges atomic.Bool
}

// applied delivers the effects of an entry that the registry has applied.
func (d *dispatcher) applied(o *fsm.Outcome, entry []byte) {
	for _, e := range o.Events {
		d.dispatch(e)
	}
	d.limiter.Observe()
	d.local.Observe(o, entry)
}

func (d *dispatcher) dispatch(e fsm.Event) {
	switch e.Kind {
	case fsm.TombstoneSet, fsm.TombstoneGone:
		d.seen.Tombstones.Observe(e)
		d.backdate(e)
	case fsm.ReplicaLost:
		d.peers.SetLost(e.Replica, true)
	case fsm.ReplicaFound:
		d.peers.SetLost(e.Replica, false)
		d.seen.Returned.Note(e.Replica)
	case fsm.Diverged:
		d.divergences.Add(1)
		d.diverges.Store(true)
		d.log.Error("this replica's registry differs from the leader's: it is not ready; stop it, "+
			"move its data path away and start it again", "index", e.ID, "have", e.Have, "want", e.Want)
	}
}

// backdate keeps a restart or an outage of this replica from starting a tombstone's lifetime late.
func (d *dispatcher) backdate(e fsm.Event) {
	if e.Kind == fsm.TombstoneSet && d.local.IsCatchingUp() {
		d.seen.Tombstones.Backdate(e.ID, storedTombstoneSince(d.registry.State(), e))
	}
}

// restored delivers the effects of a snapshot that has replaced the registry.
func (d *dispatcher) restored() {
	// A failure here is not fatal. The obsolete entries are then removed before the next append or
	// at the next start.
	if err := d.stores.DropObsolete(); err != nil {
		d.log.Warn("cannot delete log entries that a snapshot made obsolete", "error", err)
	}
	// The snapshot came from the leader, so the registry matches the leader's again.
	d.diverges.Store(false)
	s := d.registry.State()
	d.seen.Tombstones.Restore(s)
	for e := range s.Tombstones {
		d.backdate(e)
	}
	d.local.ObserveSnapshot(s)
}
