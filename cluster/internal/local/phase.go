package local

import (
	"context"
	"log/slog"
	"slices"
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

// phase is the state of an Overlay; see the package comment.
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

// Run moves the Overlay through its phases until ctx is canceled. On a nil Overlay it does nothing.
func (o *Overlay) Run(ctx context.Context) error {
	if o != nil {
		await.Tick(ctx, period, o.step)
	}
	return nil
}

func (o *Overlay) step(elapsed time.Duration) {
	o.stepping.Lock()
	defer o.stepping.Unlock()
	o.cfg.Sessions.SampleTime()
	f := o.measure(elapsed)
	from := o.current()
	if from == replicating {
		o.watchOrphans(f.committed)
	} else {
		f.agrees = o.maintain(from, f.committed)
	}
	switch to := from.next(f); {
	case to == from:
	case to == alone:
		o.goAlone()
	case to == rejoining:
		o.rejoin()
	default:
		o.handOver()
	}
}

// measure advances o.progress, and returns the facts that do not depend on the view.
func (o *Overlay) measure(elapsed time.Duration) facts {
	p, j := &o.progress, o.cfg.Journal
	fresh, applied := o.isFresh(After), j.Applied.Load()
	moving := applied != p.applied || j.Length() == 0
	p.applied = applied
	if p.freshFor == 0 {
		p.freshHead = o.cfg.Registry.Head()
	}
	p.freshFor = lasted(p.freshFor, elapsed, fresh)
	p.stuckFor = lasted(p.stuckFor, elapsed, !fresh || !moving)
	p.stalledFor = lasted(p.stalledFor, elapsed, !moving)
	o.stalled.Store(p.stalledFor >= journal.MaxCommitWait)
	return facts{
		stuck:     p.stuckFor >= After || o.cfg.Sessions.Overrun(),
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
// hold o.stepping.
func (o *Overlay) goAlone() {
	hold := func() {
		o.phase.Store(uint32(alone))
		o.progress.awaited = o.cfg.Sessions.Hold()
	}
	if o.On() {
		o.mu.Lock()
		defer o.mu.Unlock()
		hold()
		return
	}
	if !o.rebuild(o.evidence(alone, false), hold) {
		return
	}
	o.cfg.Registry.WakeAll() // Long polls must notice the view.
	level := slog.LevelWarn
	if o.progress.applied == 0 {
		level = slog.LevelInfo // Waiting for the other replicas is part of an ordinary start.
	}
	o.cfg.Log.Log(context.Background(), level,
		"this replica cannot commit; it serves its own nsqds and the last known registry")
}

// Succeed continues where the Overlay of a stand-in has stopped: it switches to the view, and takes over the
// grace periods, the HTTP writes and the names of the nsqds that came and went. It must be called before the
// first HTTP write.
func (o *Overlay) Succeed(standIn *Overlay) {
	o.stepping.Lock()
	defer o.stepping.Unlock()
	standIn.mu.Lock()
	inherited := standIn.doubts
	standIn.doubts.nsqds = make(map[fsm.ProducerKey]*nsqdDoubts)
	writes := slices.Clone(standIn.writes)
	standIn.mu.Unlock()
	o.mu.Lock()
	o.writes = writes
	o.doubts.nsqds, o.doubts.scans = inherited.nsqds, inherited.scans
	o.mu.Unlock()
	o.cfg.Sessions.InheritNames(standIn.cfg.Sessions)
	o.cfg.Sessions.ObserveHistory(o.cfg.Registry.State())
	if o.On() { // The view lacks those names and writes.
		o.rebuild(o.evidence(alone, false), func() {})
	}
	if !o.Alone() {
		o.goAlone()
	}
	standIn.mu.Lock()
	defer standIn.mu.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.view != nil && standIn.view != nil {
		o.view.succeed(standIn.view)
	}
}

// rejoin sends what the sessions have held back.
func (o *Overlay) rejoin() {
	o.progress.awaited = o.cfg.Sessions.Release()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.phase.Store(uint32(rejoining))
}

// handOver switches reads back to the replicated registry.
func (o *Overlay) handOver() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.phase.Store(uint32(replicating))
	o.cfg.Sessions.Mirror(nil)
	o.origin.Store(nil)
	o.view = nil
	if !o.requests.includeDeletion() { // A pending deletion needs its marks. The next hand-over clears the others.
		o.cfg.Sessions.UndeleteRegistered(o.cfg.Registry)
	}
	if lost := o.discardWrites(); lost > 0 {
		o.cfg.Log.Warn("discarded HTTP writes that were applied only to this replica, without a quorum; "+
			"repeat them to make them last", "writes", lost)
	}
	o.cfg.Log.Info("this replica commits again; reads use the replicated registry")
}
