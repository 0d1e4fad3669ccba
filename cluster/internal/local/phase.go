package local

import (
	"context"
	"log/slog"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// After is how long a replica must be unable to commit before it switches to the view. An ordinary
	// election takes less time than this.
	After = 2 * time.Second
	// period is the interval between steps.
	period = 100 * time.Millisecond
	// orphanPeriod is the interval between looks at the registry's orphans in the replicating phase.
	orphanPeriod = time.Second
)

// phase is the state of a State; see the package comment.
type phase uint32

const (
	replicating phase = iota
	alone
	rejoining
)

// facts holds everything that decides the next phase.
type facts struct {
	// stuck is set if the replica has been unable to commit for After, or if its clients have more
	// pending changes than reads can take into account.
	stuck bool
	// committed is set if the replica is fresh, and has applied the changes that it queued when it
	// entered the phase: the probe if it is alone, and what it held back if it is rejoining.
	committed bool
	// agrees is set if the registry lists no nsqd or tombstone that the view has dropped.
	agrees bool
}

// next returns the phase that follows p. Besides, an HTTP write that fails to commit leads to alone at once;
// see WriteLocally.
func (p phase) next(f facts) phase {
	switch {
	case f.stuck:
		return alone
	case p == alone && f.committed:
		return rejoining
	case p == rejoining && f.committed && f.agrees:
		return replicating
	}
	return p
}

// progress follows this replica's ability to commit.
type progress struct {
	// stuckFor is how long the replica has been unable to commit, and freshFor is how long its registry
	// has been fresh.
	stuckFor, freshFor time.Duration
	// freshHead is the registry at the beginning of freshFor.
	freshHead *fsm.Head
	// stalledFor is how long changes have been pending without any of them being applied.
	stalledFor time.Duration
	// applied is the journal's position at the last step.
	applied uint64
	// awaited is the number of the change that facts.committed waits for.
	awaited uint64
	// orphansSeenAt is when the registry's orphans were last looked at.
	orphansSeenAt time.Time
}

// Run moves the State through its phases until ctx is canceled.
func (s *State) Run(ctx context.Context) error {
	if s.Overlays() {
		await.Tick(ctx, period, s.step)
	}
	return nil
}

func (s *State) step(elapsed time.Duration) {
	s.stepping.Lock()
	defer s.stepping.Unlock()
	s.cfg.Sessions.SampleTime()
	f := s.measure(elapsed)
	from := s.current()
	if from == replicating {
		s.watchOrphans(f.committed)
	} else {
		f.agrees = s.maintain(from, f.committed)
	}
	switch to := from.next(f); {
	case to == from:
	case to == alone:
		s.goAlone()
	case to == rejoining:
		s.rejoin()
	default:
		s.handOver()
	}
}

// measure advances s.progress, and returns the facts that do not depend on the view.
func (s *State) measure(elapsed time.Duration) facts {
	p, j := &s.progress, s.cfg.Journal
	fresh, applied := s.isFresh(After), j.Applied.Load()
	moving := applied != p.applied || j.Length() == 0
	p.applied = applied
	if p.freshFor == 0 {
		p.freshHead = s.cfg.Registry.Head()
	}
	p.freshFor = lasted(p.freshFor, elapsed, fresh)
	p.stuckFor = lasted(p.stuckFor, elapsed, !fresh || !moving)
	p.stalledFor = lasted(p.stalledFor, elapsed, !moving)
	s.stalled.Store(p.stalledFor >= journal.MaxCommitWait)
	return facts{
		stuck:     p.stuckFor >= After || s.cfg.Sessions.Overrun(),
		committed: fresh && applied >= p.awaited,
	}
}

// lasted returns how long a condition has lasted, given how long it had lasted one step ago.
func lasted(before, elapsed time.Duration, holds bool) time.Duration {
	if !holds {
		return 0
	}
	return before + elapsed
}

// goAlone makes the sessions hold their additions back, and switches reads to the view. The caller must
// hold s.stepping.
func (s *State) goAlone() {
	hold := func() {
		s.phase.Store(uint32(alone))
		s.progress.awaited = s.cfg.Sessions.Hold()
	}
	if s.UsesView() {
		s.mu.Lock()
		defer s.mu.Unlock()
		hold()
		return
	}
	if !s.rebuild(s.evidence(alone, false), hold) {
		return
	}
	s.cfg.Registry.WakeAll() // Long polls must notice the view.
	level := slog.LevelWarn
	if s.progress.applied == 0 {
		level = slog.LevelInfo // Waiting for the other replicas is part of an ordinary start.
	}
	s.cfg.Log.Log(context.Background(), level,
		"this replica cannot commit; it serves its own nsqds and the last known registry")
}

// ServeStored switches to a new view, for a replica whose disk has kept Raft from starting. The view is a copy
// of stored, which is what could be read from that disk. A nil stored stands for the registry and Config.Stored.
// The caller must pass nil before Raft catches up.
func (s *State) ServeStored(stored *fsm.State) {
	s.stepping.Lock()
	defer s.stepping.Unlock()
	s.stored = stored
	if s.UsesView() {
		s.rebuild(s.evidence(alone, false), func() {})
	} else {
		s.goAlone()
	}
}

// rejoin sends what the sessions have held back.
func (s *State) rejoin() {
	s.progress.awaited = s.cfg.Sessions.Release()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.phase.Store(uint32(rejoining))
}

// handOver switches reads back to the replicated registry.
func (s *State) handOver() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.phase.Store(uint32(replicating))
	s.cfg.Sessions.Mirror(nil)
	s.origin.Store(nil)
	s.view = nil
	if !s.requests.includeDeletion() { // A pending deletion needs its marks. The next hand-over clears the others.
		s.cfg.Sessions.UndeleteRegistered(s.cfg.Registry)
	}
	if lost := s.discardWrites(); lost > 0 {
		s.cfg.Log.Warn("discarded HTTP writes that were applied only to this replica, without a quorum; "+
			"repeat them to make them last", "writes", lost)
	}
	s.cfg.Log.Info("this replica commits again; reads use the replicated registry")
}
