package cluster

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/limits"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// dispatcher passes the effects of applied entries on to the parts of this replica. raftFSM calls it, so its methods
// must not block.
type dispatcher struct {
	data     *storage.DataPath
	stores   *storage.Stores
	registry *fsm.Registry
	peers    *peers.Table
	log      *slog.Logger
	seen     *duties.Seen
	journal  *journal.Journal
	sessions *journal.Sessions
	limiter  *limits.Limiter
	fail     func(error) // closes this replica

	divergences atomic.Int64 // number of checkpoints since the start that the registry did not match

	deletions deletions
	diverges  atomic.Bool // the registry differs from the leader's; false again after a snapshot
}

// applied passes on the effects of an entry that the registry has applied.
func (d *dispatcher) applied(o *fsm.Outcome) {
	for _, e := range o.Events {
		d.dispatch(e)
	}
	d.deletions.observe(o, d.data.ID, time.Now())
	d.limiter.Observe()
	// The journal comes after the events, because it wakes goroutines that wait for their effects.
	if o.Err == nil && o.Replica != "" && d.journal.Owns(o.Replica, o.Incarnation) {
		d.journal.Observe(o.Last, o.Result)
	}
}

func (d *dispatcher) dispatch(e fsm.Event) {
	switch e.Kind {
	case fsm.TombstoneSet, fsm.TombstoneGone:
		d.seen.Tombstones.Observe(e)
	case fsm.SessionDropped:
		if d.journal.Owns(e.Session.Replica, e.Session.Incarnation) {
			d.sessions.Reopen(e.Session.Number)
		}
	case fsm.ResyncRequested:
		d.sessions.Resync(d.registry.State())
	case fsm.ReplicaLost:
		d.peers.SetLost(e.Replica, true)
		if d.journal.Owns(e.Replica, e.Incarnation) {
			d.log.Warn("the cluster has declared this replica lost: reporting that it is back")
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

// started makes durable that the log has entries, so that an empty log is recognized as damaged from now on.
func (d *dispatcher) started() {
	if d.data.Identity().Phase != storage.Admitted { // Membership does it for a replica that forms a cluster
		return
	}
	if err := d.data.Enter(storage.Member, func(*storage.Identity) {}); err != nil {
		d.fail(err)
	}
}

// restored passes on the effects of a snapshot that has replaced the registry.
func (d *dispatcher) restored() {
	if err := d.stores.DropObsolete(); err != nil { // they are removed before the next entry, or at the next start
		d.log.Warn("cannot remove entries that a snapshot has made obsolete", "error", err)
	}
	d.diverges.Store(false) // because the snapshot is the leader's
	s := d.registry.State()
	d.seen.Tombstones.Restore(s)
	d.catchUp(s)
}

// catchUp updates the journal and the sessions to a state that has replaced the registry. No events tell them of the
// entries that the snapshot covers.
func (d *dispatcher) catchUp(s *fsm.State) {
	me, ok := s.Replica(d.data.ID)
	if !ok || !d.journal.Owns(me.ID, me.Incarnation) {
		return
	}
	d.sessions.Resync(s) // The snapshot may cover a restore.
	held := s.SessionsOf(me.ID, me.Incarnation)
	for _, mine := range d.sessions.All() {
		if n := mine.Number(); n <= me.Last && !held[n] {
			d.sessions.Reopen(n)
		}
	}
	d.journal.Observe(me.Last, func(uint64) error { return nil }) // last, as in applied
	d.journal.SetLost(me.Lost)
}
