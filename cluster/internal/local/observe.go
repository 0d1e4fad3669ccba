package local

import (
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Observe updates the journal and the sessions for an entry that the registry has applied. It does not block.
func (s *State) Observe(o *fsm.Outcome, entry []byte) {
	j, sessions := s.cfg.Journal, s.cfg.Sessions
	for _, e := range o.Events {
		switch {
		case e.Kind == fsm.SessionDropped && j.Owns(e.Session.Replica, e.Session.Incarnation):
			sessions.Reopen(e.Session.Number)
		case e.Kind == fsm.ResyncRequested:
			s.resync(s.cfg.Registry.State(), e.Topic)
		case e.Kind == fsm.ReplicaLost && j.Owns(e.Replica, e.Incarnation):
			s.cfg.Log.Warn("the cluster declared this replica lost; reporting that it is back")
			j.SetLost(true)
		case e.Kind == fsm.ReplicaFound && j.Owns(e.Replica, e.Incarnation):
			j.SetLost(false)
		}
	}
	s.repeated.observe(o, j.ID(), time.Now())
	// Update the journal only after delivering the events, because the journal wakes goroutines
	// that expect the events to have taken effect.
	if o.Err == nil && o.Replica != "" && j.Owns(o.Replica, o.Incarnation) {
		s.checkOrigin(o.Last, entry)
		j.Observe(o.Last, o.Result)
	}
	s.observeDeletions(o)
}

// ObserveSnapshot is like Observe for a snapshot that has replaced the registry. The entries that it covers
// produce no events.
func (s *State) ObserveSnapshot(state *fsm.State) {
	j, sessions := s.cfg.Journal, s.cfg.Sessions
	s.observeCoveredDeletions(state)
	me, ok := state.Replica(j.ID())
	isKnown := ok && j.Owns(me.ID, me.Incarnation)
	if isKnown {
		s.checkOrigin(me.Last, nil)
	}
	s.resyncSnapshot(state) // The snapshot may cover the restore of a backup.
	if !isKnown {
		return
	}
	known := state.SessionsOf(me.ID, me.Incarnation)
	for _, mine := range sessions.All() {
		if n := mine.Number(); n <= me.Last && !known[n] {
			sessions.Reopen(n)
		}
	}
	j.Observe(me.Last, nil)
	j.SetLost(me.Lost)
}

// checkOrigin gives up the journal if the registry is ahead of it, as after a virtual machine is reverted with
// its memory. The registry would drop the next changes as repeats. See journal.Journal.Explains.
func (s *State) checkOrigin(last uint64, entry []byte) {
	if j := s.cfg.Journal; !j.Explains(last, entry) {
		j.Close()
		j.Observe(j.Newest(), func(uint64) error { return api.ErrNotCommitted })
		await.Wake(s.overtaken)
	}
}

// Overtaken returns a channel that is signaled if the registry is ahead of the journal. The replica then accepts
// no more changes, and must restart as a new incarnation.
func (s *State) Overtaken() <-chan struct{} { return s.overtaken }

// IsCatchingUp reports whether the entries that are applied now may be old.
func (s *State) IsCatchingUp() bool { return s.cfg.Journal.Applied.Load() == 0 || s.Alone() }
