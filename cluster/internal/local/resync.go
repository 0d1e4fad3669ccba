package local

import (
	"maps"
	"slices"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// resync repairs the registrations of connected nsqds for one topic, or for fsm.AllTopics. If an
// nsqd has announced a topic or channel that the given state lacks, resync registers that name again.
// A name goes missing when it is deleted in the registry but not on the nsqd. The nsqd does not
// repair that itself, because it announces each name only once per connection. resync does not wait
// for the changes to be committed.
//
// resync does not recreate a topic or channel that no longer exists in the state, unless it is
// ephemeral. There is one exception: when resync registers a topic again for an nsqd, it also
// registers all of that nsqd's channels in the topic. Those channels were deleted along with the
// topic, and may be too new to be in any backup.
func (s *State) resync(state *fsm.State, only string) {
	s.repair(state, func(_ *inspected, n name) bool { return only == fsm.AllTopics || n.topic == only })
}

// resyncSnapshot is like resync for a snapshot, which may or may not cover a restore. A name that is marked as
// deleted stays so, unless it has come back for the nsqd's other sessions, or the nsqd has none that could tell.
func (s *State) resyncSnapshot(state *fsm.State) {
	s.repair(state, func(session *inspected, n name) bool {
		if !session.deleted[n] {
			return true
		}
		producer := session.info.Producer()
		nsqd, _ := state.Producer(producer)
		canTell := slices.ContainsFunc(nsqd.Sessions, func(other fsm.SessionRow) bool {
			return !other.Orphan && other.SessionKey != session.key()
		})
		return session.hasLost(state, n) && n.existsIn(state) && (!canTell || state.Holds(n.topic, producer))
	})
}

// repair repairs the names for which restored returns true, unless a deletion through this replica is later than
// the state.
func (s *State) repair(state *fsm.State, restored func(*inspected, name) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	later := s.deletionsWhere(func(w *write) bool {
		return (w.pending && w.follows >= s.cfg.Journal.Applied.Load()) || (w.applied && w.isMissingFrom(state))
	})
	s.cfg.Sessions.repair(state, func(session *inspected, n name) bool {
		return (!session.deleted[n] || !later.covers(n)) && restored(session, n)
	})
}

func (ss *Sessions) repair(state *fsm.State, restored func(*inspected, name) bool) {
	known := state.SessionsOf(ss.journal.ID(), ss.journal.Incarnation())
	for _, session := range ss.All() {
		s := &inspected{Session: session}
		s.mu.Lock()
		marked := maps.Clone(s.deleted)
		for n := range s.deleted {
			if restored(s, n) && n.existsIn(state) {
				delete(s.deleted, n)
			}
		}
		var err error
		// A session that the state lacks is yet to be applied, with all its names that had no mark.
		if (known[s.number] || len(s.deleted) < len(marked)) && !s.closed {
			err = s.repair(state, known[s.number], func(s *inspected, n name) bool {
				return (known[s.number] || marked[n]) && restored(s, n)
			})
		}
		s.mu.Unlock()
		if err != nil {
			s.evict() // The nsqd registers everything when it reconnects.
		}
	}
}

func (s *inspected) repair(state *fsm.State, isKnown bool, restored func(*inspected, name) bool) (err error) {
	register := func(n name) {
		if err == nil {
			err = s.appendAcked(fsm.Register(0, n.topic, n.channel))
		}
	}
	missing := func(n name) bool { return restored(s, n) && s.hasLost(state, n) }
	for topic, channels := range s.names.all() {
		t := name{topic: topic}
		rejoins := missing(t) && (t.existsIn(state) || fsm.IsEphemeral(topic))
		if rejoins {
			register(t)
		} else if s.deleted[t] || (isKnown && s.hasLost(state, t)) {
			continue
		}
		for _, channel := range channels {
			if n := (name{topic, channel}); rejoins || (missing(n) && (n.existsIn(state) || fsm.IsEphemeral(channel))) {
				register(n)
			}
		}
	}
	return err
}

// isRegistered reports whether a state has a name for this session. The caller must hold s.mu.
func (s *Session) isRegistered(state *fsm.State, n name) bool {
	return state.Registered(s.info.Producer(), s.key(), n.topic, n.channel)
}

// key returns the session's key in the registry. The caller must hold s.mu.
func (s *Session) key() fsm.SessionKey {
	j := s.sessions.journal
	return fsm.SessionKey{Replica: j.ID(), Incarnation: j.Incarnation(), Number: s.number}
}
