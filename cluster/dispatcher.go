package cluster

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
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
	journal  *journal.Journal
	sessions *local.Sessions
	limiter  *limits.Limiter
	// firstHand is set if the replica uses the overlay.
	firstHand bool
	// fail shuts this replica down.
	fail func(error)

	// divergences counts how many checkpoints since this replica started have shown a mismatch
	// between its registry's fingerprint and the leader's.
	divergences atomic.Int64

	deletions *deletions
	// diverges is set when the registry's fingerprint differs from the leader's. The flag is
	// cleared when a snapshot replaces the registry.
	diverges atomic.Bool
}

// applied delivers the effects of an entry that the registry has applied.
func (d *dispatcher) applied(o *fsm.Outcome) {
	for _, e := range o.Events {
		d.dispatch(e)
	}
	d.deletions.observe(o, d.data.ID, time.Now())
	d.limiter.Observe()
	// Update the journal only after delivering the events, because the journal wakes goroutines
	// that expect the events to have taken effect.
	if o.Err == nil && o.Replica != "" && d.journal.Owns(o.Replica, o.Incarnation) {
		d.journal.Observe(o.Last, o.Result)
	}
	if d.firstHand {
		d.sessions.ObserveDeletions(o, d.registry)
	}
}

func (d *dispatcher) dispatch(e fsm.Event) {
	switch e.Kind {
	case fsm.TombstoneSet, fsm.TombstoneGone:
		d.seen.Tombstones.Observe(e)
		d.backdate(e)
	case fsm.SessionDropped:
		if d.journal.Owns(e.Session.Replica, e.Session.Incarnation) {
			d.sessions.Reopen(e.Session.Number)
		}
	case fsm.ResyncRequested:
		d.sessions.Resync(d.registry.State(), e.Topic)
	case fsm.ReplicaLost:
		d.peers.SetLost(e.Replica, true)
		if d.journal.Owns(e.Replica, e.Incarnation) {
			d.log.Warn("the cluster declared this replica lost; reporting that it is back")
			d.journal.SetLost(true)
		}
	case fsm.ReplicaFound:
		d.peers.SetLost(e.Replica, false)
		if d.journal.Owns(e.Replica, e.Incarnation) {
			d.journal.SetLost(false)
		}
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
	if d.firstHand && e.Kind == fsm.TombstoneSet && (d.journal.Applied.Load() == 0 || d.sessions.Holding()) {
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
	if d.firstHand {
		d.sessions.ObserveSnapshot(s)
	}
	d.catchUp(s)
}

// catchUp reconciles the journal and the sessions with a state that was restored from a snapshot.
// The entries that the snapshot covers produce no events, so the journal and the sessions have not
// heard of them.
func (d *dispatcher) catchUp(s *fsm.State) {
	me, ok := s.Replica(d.data.ID)
	if !ok || !d.journal.Owns(me.ID, me.Incarnation) {
		return
	}
	// The snapshot may cover the restore of a backup. In that case this replica has missed the
	// Resync event of that restore.
	d.sessions.ResyncSnapshot(s)
	held := s.SessionsOf(me.ID, me.Incarnation)
	for _, mine := range d.sessions.All() {
		if n := mine.Number(); n <= me.Last && !held[n] {
			d.sessions.Reopen(n)
		}
	}
	// Update the journal last, for the same reason as in dispatcher.applied.
	d.journal.Observe(me.Last, nil)
	d.journal.SetLost(me.Lost)
}
