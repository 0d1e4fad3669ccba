package local

import (
	"cmp"
	"math"
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// While a replica cannot commit, its sessions can hold their additions back, and later send only what
// is still true. Replaying the history instead would bring back stopped nsqds and deleted topics.
//
// Removals are queued at once, because the leader may still hear a replica that cannot apply entries,
// and would keep its dead sessions listed. Only what the registry may have needs to be removed, so the
// queue stays bounded however long the outage lasts.

// placeholder marks the number of a session whose OpenSession is held back.
const placeholder = 1 << 63

// held is the difference between a session and what it has told the journal.
type held struct {
	// unknown is set if the registry does not have the session at all.
	unknown bool
	// sent holds the names that the registry may have for the session.
	sent nameSet
	// added holds the names whose REGISTER is held back. None of them is marked as deleted.
	added nameSet
	// resynced holds the names that a resync has registered again. Unlike those in added, they are older than
	// every deletion that follows in the log.
	resynced nameSet
}

// Holding reports whether the sessions are holding their additions back.
func (ss *Sessions) Holding() bool { return ss.stage.Load().phase == alone }

// probe returns the result of Hold, or 0 unless the sessions are holding.
func (ss *Sessions) probe() uint64 {
	if now := ss.stage.Load(); now.phase == alone {
		return now.lastQueued
	}
	return 0
}

// enter changes the phase.
func (ss *Sessions) enter(p phase, lastQueued uint64) {
	ss.stage.Store(&stage{phase: p, lastQueued: lastQueued, feed: ss.stage.Load().feed})
}

// Withholds reports whether some acknowledged additions have been held back and are not applied yet.
func (ss *Sessions) Withholds() bool {
	now := ss.stage.Load()
	return now.phase == alone || now.lastQueued > ss.journal.Applied.Load()
}

// Hold enters the phase alone: it makes the sessions hold their additions back, including those that are
// already queued. It returns the number of a probe; see journal.Journal.Probe.
func (ss *Sessions) Hold(writes writeSummary) (probe uint64) {
	probe = ss.journal.Probe()
	ss.enter(alone, probe)
	ss.holdQueued(writes)
	return probe
}

// holdQueued takes the sessions' additions out of the journal, and holds them back.
func (ss *Sessions) holdQueued(writes writeSummary) {
	for _, w := range ss.withdrawAdditions(writes) {
		n := w.name
		if s := w.session; s != nil {
			s.mu.Lock()
			if w.number == s.lastRegister && !writes.needs(s) {
				s.lastRegister = 0
			}
			if h := s.hold(); s.wants(n) {
				h.added.add(n.topic, n.channel)
			} else if s.wants(name{n.topic, ""}) { // The REGISTER of a channel has added the topic too.
				h.added.add(n.topic, "")
			}
			s.mu.Unlock()
		}
	}
	for _, s := range ss.ended() {
		s.mu.Lock()
		s.withdrawOpening()
		s.mu.Unlock()
	}
}

// withdrawnAddition is a change that withdrawAdditions has withdrawn.
type withdrawnAddition struct {
	// session is nil for a change that only creates the name.
	session *Session
	name    name
	number  uint64
}

// withdrawAdditions withdraws and returns the queued changes that add a name on behalf of an nsqd. It
// also withdraws each Settle, which would drop the orphans that still have those names. What a
// pending write needs stays queued, unless it could outlast a deletion that the view has shown. The
// durable names are kept either way.
func (ss *Sessions) withdrawAdditions(writes writeSummary) (withdrawn []withdrawnAddition) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	ss.queuedNames = nil
	for _, q := range slices.Collect(ss.journal.Queued("", math.MaxInt)) {
		s, _ := q.Owner.(*Session)
		if q.Owner != (durableNames{}) && (s == nil || (q.Kind != fsm.KindRegister && q.Kind != fsm.KindSettle)) {
			continue
		}
		n := nameIn(q)
		if kept := writes.deletions.surviving(n, q.Number).durablePart(); kept.topic != "" {
			ss.durable.add(kept, ss.queuedBy(q.Number))
		}
		if s == nil || !writes.needs(s) || writes.shownDeletions.surviving(n, q.Number) != n {
			withdrawn = append(withdrawn, withdrawnAddition{s, n, q.Number})
			ss.journal.Withdraw(q.Number)
		}
	}
	return withdrawn
}

// ended returns the sessions whose end is queued.
func (ss *Sessions) ended() (ended []*Session) {
	for q := range ss.journal.Queued("", math.MaxInt) {
		if s, ok := q.Owner.(*Session); ok && (q.Kind == fsm.KindCloseSession || q.Kind == fsm.KindDetach) {
			ended = append(ended, s)
		}
	}
	return ended
}

// withdrawOpening keeps an ended session from appearing in the registry, if it is not there yet. The
// registry then ignores the session's other changes. The caller must hold s.mu.
func (s *Session) withdrawOpening() { s.sessions.journal.Withdraw(s.number) }

// Release enters the phase rejoining: it queues what the sessions have held back, and returns the number of
// the last change.
func (ss *Sessions) Release() uint64 {
	ss.mu.Lock() // No session may get a placeholder number after this; see beginHeld.
	ss.overdrawn.Store(false)
	ss.enter(rejoining, math.MaxUint64)
	ss.mu.Unlock()
	ss.release(func(*Session) bool { return true })
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for c := range ss.durable.creations(fsm.AllTopics) {
		_, _ = ss.journal.Append(c, durableNames{}) // Like a restarted nsqlookupd, a full journal forgets them.
	}
	ss.durable = durableSet{}
	last := ss.journal.Newest()
	ss.journal.Ack(last)
	ss.enter(rejoining, last)
	return last
}

// release queues what the chosen sessions have held back.
func (ss *Sessions) release(chosen func(*Session) bool) {
	for _, s := range ss.All() {
		if !chosen(s) {
			continue
		}
		s.mu.Lock()
		err := s.release()
		s.mu.Unlock()
		if err != nil {
			s.evict() // The nsqd registers everything when it reconnects.
		}
	}
}

// release queues what the session has held back. The caller must hold s.mu.
func (s *Session) release() error {
	h := s.held
	s.held = nil
	switch {
	case h == nil || s.closed:
		return nil
	case h.unknown:
		return s.queueWhole()
	}
	err := cmp.Or(s.queueAll(s.registrations(&h.resynced)), s.queueAll(s.registrations(&h.added)))
	if err != nil || !s.settled {
		return err
	}
	_, err = s.queue(new(fsm.Settle(0)), false)
	return err
}

// beginHeld adds a new session under a placeholder number and returns the number of the probe. It
// returns 0 if the sessions are not holding. The caller must hold s.mu.
func (s *Session) beginHeld() (probe uint64, err error) {
	ss := s.sessions
	if !ss.Holding() {
		return 0, nil
	}
	if err := journal.Check(fsm.OpenSession(s.info)); err != nil {
		return 0, err
	}
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if probe = ss.probe(); probe != 0 {
		ss.placeholders++
		s.number = placeholder | ss.placeholders
		s.hold().unknown = true
		ss.byNumber[s.number] = s
	}
	return probe, nil
}

// hold returns s.held, and creates it if necessary. The caller must hold s.mu.
func (s *Session) hold() *held {
	if s.held == nil {
		s.held = &held{sent: s.names.clone()}
	}
	return s.held
}

// holdBack reports whether a change must stay out of the journal, and records it for release.
// isHolding is true in the phase alone, and fromClient if the nsqd has sent the change. The caller must
// hold s.mu, and must not have applied the change to s.names yet.
func (s *Session) holdBack(c *fsm.Change, isHolding, fromClient bool) bool {
	if s.held == nil && !isHolding {
		return false
	}
	h, n := s.hold(), name{c.Topic, c.Channel}
	switch c.Kind {
	case fsm.KindRegister:
		if fromClient {
			h.added.add(n.topic, n.channel)
			s.sessions.keep(n)
		} else {
			h.resynced.add(n.topic, n.channel)
		}
		return true
	case fsm.KindUnregister:
		sent := h.sent.contains(n)
		h.sent.remove(n.topic, n.channel)
		h.added.remove(n.topic, n.channel)
		h.resynced.remove(n.topic, n.channel)
		if unregistered := s.sessions.cfg.Unregistered; unregistered != nil {
			unregistered(n.topic, n.channel)
		}
		return h.unknown || !sent
	}
	return h.unknown || c.Kind == fsm.KindSettle
}
