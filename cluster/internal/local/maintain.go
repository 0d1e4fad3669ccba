package local

import (
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// minViewAge and buildShare limit how often the view is rebuilt: copying the registry takes at most
	// one part in buildShare of the time.
	minViewAge = 200 * time.Millisecond
	buildShare = 10
)

// evidence returns what the registry proves in a phase. committed is facts.committed.
func (o *Overlay) evidence(p phase, committed bool) evidence {
	// A leader whose followers' disks are full is fresh, but cannot declare a replica lost.
	e := evidence{
		asOf:         o.cfg.Replication.FreshAsOf(),
		selfCurrent:  p != alone && committed,
		peersCurrent: p != alone && o.progress.freshFor >= o.cfg.LossDelay,
		freshHead:    o.progress.freshHead,
		orphansOnly:  p == replicating,
	}
	if e.asOf.IsZero() { // The replica has just started, and cannot tell how old its registry is.
		e.asOf = time.Now()
	}
	return e
}

// watchOrphans times the grace period of the registry's orphans in the replicating phase.
func (o *Overlay) watchOrphans(committed bool) {
	if time.Since(o.progress.orphansSeenAt) < orphanPeriod || !committed {
		return
	}
	o.progress.orphansSeenAt = time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.cfg.Registry.Head().Counts().Orphans > 0 || len(o.doubts.nsqds) > 0 {
		registry := o.cfg.Registry.State()
		o.doubts.scan(registry, o.evidence(replicating, committed))
		o.unlistAbandoned(registry)
	}
}

// maintain keeps the view up to date, and reports whether the registry agrees with it. committed is
// facts.committed.
func (o *Overlay) maintain(p phase, committed bool) (agrees bool) {
	// While the registry is catching up, it passes through states in which stopped nsqds are still live.
	// And until what was held back is applied, it lacks the names of the nsqds that came and went.
	trusted := o.progress.freshFor > 0 && (p == alone || committed)
	e := o.evidence(p, committed)
	if trusted && o.isRebuildDue() {
		o.rebuild(e, func() {})
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	registry := o.view.known
	if trusted {
		registry = o.cfg.Registry.State()
	}
	if o.scan(registry, e) {
		o.view.incomplete = true
	}
	view := o.expire()
	if p == alone || !trusted {
		return false
	}
	o.unlistAbandoned(registry)
	return !o.doubts.revives(view) && !o.view.hasLifted(registry)
}

// scan is doubts.scan after the removals that precede the state. The caller must hold o.mu.
func (o *Overlay) scan(state *fsm.State, e evidence) (foundLive bool) {
	o.viewState()
	return o.doubts.scan(state, e)
}

// isRebuildDue reports whether the view lacks something that the registry has, and is old enough to be
// replaced.
func (o *Overlay) isRebuildDue() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	v := o.view
	return (v.incomplete || v.base.Index() != o.cfg.Registry.Head().Index()) &&
		time.Since(v.builtAt) >= max(minViewAge, buildShare*v.buildTime)
}

// rebuild replaces the view with a new copy of the registry, and reports whether it succeeded.
// Reads go on during the copy. rebuild then blocks them, calls onSwitch and adds the sessions.
func (o *Overlay) rebuild(e evidence, onSwitch func()) bool {
	began, asOf := time.Now(), o.cfg.Replication.FreshAsOf()
	// Publish the time before choosing the state, so that Outdated misses no entry in between.
	o.origin.CompareAndSwap(nil, &origin{asOf: asOf})
	v, err := newView(&o.cfg)
	if err != nil {
		o.cfg.Log.Error("cannot copy the registry", "error", err)
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	onSwitch()
	previous := o.view
	o.view = v
	// As in an nsqlookupd, a deletion does not affect a later REGISTER, whereas a tombstone needs one.
	o.repeatWrites()
	o.cfg.Sessions.Mirror(v.feed)
	if previous != nil {
		o.noteRemovals(previous.drain())
	}
	o.scan(v.known, e)
	o.expire()
	if previous != nil {
		v.inherit(previous)
	}
	o.applyNewWrites()
	o.view.expireTombstones(o.cfg.TombstoneLifetime)
	o.origin.Store(&origin{index: v.base.Index(), asOf: asOf})
	v.builtAt = time.Now()
	v.buildTime = v.builtAt.Sub(began)
	return true
}

// expire does the leader's duties for the view, and returns the result. The caller must hold o.mu.
func (o *Overlay) expire() *fsm.State {
	o.doubts.advance(o.viewState())
	o.view.expireOrphans(o.cfg.Grace, o.doubts.isHidden)
	o.view.expireTombstones(o.cfg.TombstoneLifetime)
	return o.view.state()
}

// viewState returns the view with everything that the sessions have reported. The caller must hold o.mu.
func (o *Overlay) viewState() *fsm.State {
	o.noteRemovals(o.view.drain())
	return o.view.state()
}

// noteRemovals remembers removals beyond the current view. The caller must hold o.mu.
func (o *Overlay) noteRemovals(removals []Removal) {
	for _, r := range removals {
		o.doubts.noteRemoval(r)
	}
}

// unlistAbandoned removes from the registry the orphans of nsqds that this replica has seen stop, or whose grace
// period the leader has failed to end. The leader starts a grace period only once it has declared a replica
// lost, and starts it again when either of the two restarts. The caller must hold o.mu.
func (o *Overlay) unlistAbandoned(registry *fsm.State) {
	overdue := o.cfg.Grace + 3*await.Period(o.cfg.Grace) // Leave the ordinary case to the leader.
	for _, key := range o.doubts.abandoned(registry, overdue) {
		nsqd, _ := registry.Producer(key)
		Unlist(nsqd.ProducerInfo, func(c fsm.Change) uint64 {
			number, _ := o.cfg.Journal.Append(c, nil) // After a failure, a later step tries again.
			o.progress.awaited = max(o.progress.awaited, number)
			return number
		})
	}
}
