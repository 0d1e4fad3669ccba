package local

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// An nsqlookupd forgets a name that an operator deletes, even if an nsqd still has it, until the nsqd
// registers the name again. A session keeps such a name for resync, but marks it as deleted, so that
// neither a reopened session nor a Feed brings it back.

// Delete records that a client of this replica has just deleted a topic or channel. It reports whether that has
// removed a name whose REGISTER is held back.
func (ss *Sessions) Delete(d fsm.Deletion) (wasHeld bool) {
	wasHeld = len(ss.forget(d, time.Now())) > 0
	ss.markDeleted(func(s *inspected, n name) bool {
		wasHeld = wasHeld || (s.held != nil && s.held.added.contains(n))
		return true
	}, d)
	return wasHeld
}

// observeDeletions records the clients' deletions in an entry that the registry and the journal have applied.
// The entry may be older than what the sessions have heard from their nsqds, so names with a pending REGISTER
// are not affected. observeDeletions does not block.
func (s *State) observeDeletions(o *fsm.Outcome) {
	ss, registry := s.cfg.Sessions, s.cfg.Registry
	for _, d := range o.Requested {
		s.deletionsUpTo = registry.Head().Index()
		if o.Replica != ss.journal.ID() { // Delete has seen to this replica's own deletions, in their proper order.
			ss.withdrawNames(d, s.deletionsUpTo, history.At(o.Millis))
		}
		// The same entry may have registered the name again.
		ss.markDeleted(func(session *inspected, n name) bool { return session.hasLost(registry.State(), n) }, d)
	}
}

// observeCoveredDeletions is like observeDeletions for the entries that a snapshot has covered.
func (s *State) observeCoveredDeletions(state *fsm.State) {
	ss := s.cfg.Sessions
	// Only a deletion takes a name from a session that the registry still has.
	known := state.SessionsOf(ss.journal.ID(), ss.journal.Incarnation())
	ss.markDeleted(func(session *inspected, n name) bool {
		return known[session.number] && session.hasLost(state, n)
	}, fsm.Deletion{Topic: fsm.AllTopics})
	// For the names that are held back, and the sessions that the registry has dropped, only the history can tell.
	for _, record := range DeletionsIn(state) {
		if record.Pruned || record.Index <= s.deletionsUpTo {
			continue
		}
		d := fsm.Deletion{Topic: record.Topic, Channel: record.Channel}
		ss.withdrawNames(d, record.Index, record.Time)
		ss.markDeleted(func(session *inspected, n name) bool {
			return n == n.durablePart() && !n.existsIn(state) && session.hasLost(state, n)
		}, d)
	}
	s.deletionsUpTo = state.Index()
}

// clockTolerance is how far the leader's clock may be ahead before a deletion hits a later registration.
const clockTolerance = 250 * time.Millisecond

// DeletionsIn returns the deletions of topics, and then those of channels, in a state's history.
func DeletionsIn(state *fsm.State) []history.Record {
	return slices.Concat(state.History(history.Filter{Kind: history.TopicDeleted}),
		state.History(history.Filter{Kind: history.ChannelDeleted}))
}

// knownLog describes the part of the log that a view was copied from, whether it was applied or only stored.
type knownLog struct {
	index uint64
	// lastDeletion is the leaders' latest time of a deletion in it. It tells those deletions from later ones at
	// the same index, which replace a stored entry that was never committed.
	lastDeletion time.Time
}

func knownLogOf(state *fsm.State) *knownLog {
	known := &knownLog{index: state.Index()}
	for _, record := range DeletionsIn(state) {
		if record.Time.After(known.lastDeletion) {
			known.lastDeletion = record.Time
		}
	}
	return known
}

// withdrawNames applies a deletion in the log to the names that are held back, unless this replica had the entry
// before. For a later entry the log cannot tell which came first, so the leader's clock is compared with this
// replica's. A wrong clock matters only for a name that was both registered and deleted during an outage.
func (ss *Sessions) withdrawNames(d fsm.Deletion, index uint64, deletedAt time.Time) {
	if known := ss.known.Load(); known != nil && index <= known.index && !deletedAt.After(known.lastDeletion) {
		return
	}
	if names := ss.forget(d, deletedAt.Add(-clockTolerance)); len(names) > 0 {
		withdrawn := make(map[name]bool, len(names))
		for _, n := range names {
			withdrawn[n] = true
		}
		ss.markDeleted(func(_ *inspected, n name) bool { return withdrawn[n] }, d)
	}
}

// inspected is a session whose lock is held while many of its names are examined.
type inspected struct {
	*Session
	// queued holds the names that the session's queued REGISTERs add. It is nil until it is needed.
	queued map[name]bool
}

// hasLost reports whether a state lacks a name for the session, although no REGISTER of it is held back or queued.
func (s *inspected) hasLost(state *fsm.State, n name) bool {
	if s.isRegistered(state, n) {
		return false
	}
	if s.held != nil {
		return !s.held.added.contains(n)
	}
	if s.queued == nil {
		s.queued = make(map[name]bool)
		if s.unapplied > 0 {
			s.collectRegisters(state)
		}
	}
	return !s.queued[n]
}

// collectRegisters fills s.queued. It leaves out what the state has applied, because the journal still holds the
// changes that a new snapshot covers.
func (s *inspected) collectRegisters(state *fsm.State) {
	j := s.sessions.journal
	me, _ := state.Replica(j.ID())
	if !j.Owns(me.ID, me.Incarnation) {
		me.Last = 0
	}
	for q := range j.Queued("", math.MaxInt) {
		if q.Owner == journal.Completer(s.Session) && q.Kind == fsm.KindRegister && q.Number > me.Last {
			n := nameIn(q)
			s.queued[n], s.queued[name{topic: n.topic}] = true, true
		}
	}
}

// forget removes the names that a deletion covers from those that outlive their sessions, and returns them.
func (ss *Sessions) forget(d fsm.Deletion, deletedAt time.Time) []name {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	return ss.durable.remove(d, deletedAt)
}

// markDeleted marks the names that a deletion covers, in each session for which affected returns true.
func (ss *Sessions) markDeleted(affected func(*inspected, name) bool, d fsm.Deletion) {
	for _, session := range ss.affectedBy(d) {
		s := &inspected{Session: session}
		s.mu.Lock()
		for n := range s.names.coveredBy(d) {
			if affected(s, n) {
				s.markDeleted(n)
			}
		}
		s.mu.Unlock()
	}
}

// markDeleted marks one name, which is then no longer held back. The caller must hold s.mu.
func (s *Session) markDeleted(n name) {
	if s.deleted == nil {
		s.deleted = make(map[name]bool)
	}
	s.deleted[n] = true
	if s.held != nil {
		s.held.added.remove(n.topic, n.channel)
	}
}

// wants reports whether the session has a name without a mark. The caller must hold s.mu.
func (s *Session) wants(n name) bool { return s.names.contains(n) && !s.deleted[n] }

// undelete clears the marks of a name that the nsqd has registered again. The caller must hold s.mu.
func (s *Session) undelete(topic, channel string) {
	delete(s.deleted, name{topic, ""})
	delete(s.deleted, name{topic, channel})
}

// UndeleteRegistered clears the marks of the names that the registry still has for their sessions, because the
// deletion was never committed. A pending deletion keeps its marks.
func (ss *Sessions) UndeleteRegistered(registry *fsm.Registry, writes pendingWrites) {
	for _, s := range ss.All() {
		s.mu.Lock()
		// Read the state under the lock, so that it includes every committed deletion that has left a mark.
		maps.DeleteFunc(s.deleted, func(n name, _ bool) bool {
			return !writes.deletes(n) && s.isRegistered(registry.State(), n)
		})
		s.mu.Unlock()
	}
}

// maxUnregistered bounds Session.unregistered.
const maxUnregistered = 1024

// noteUnregistered records an UNREGISTER for a later Feed, and drops the marks of the names that it
// removes. The caller must hold s.mu, and must not have applied the UNREGISTER to s.names yet.
func (s *Session) noteUnregistered(topic, channel string) {
	if s.sessions.cfg.overlays() && len(s.unregistered) < maxUnregistered {
		s.unregistered = append(s.unregistered, name{topic, channel})
	}
	if len(s.deleted) > 0 {
		for n := range s.names.coveredBy(fsm.Deletion{Topic: topic, Channel: channel}) {
			delete(s.deleted, n)
		}
	}
}
