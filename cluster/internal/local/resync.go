package local

import "github.com/raftlookupd/raftlookupd/fsm"

// Resync repairs the registrations of connected nsqds for one topic, or for fsm.AllTopics. If an
// nsqd has announced a topic or channel that the given state lacks, Resync registers that name again.
// A name goes missing when it is deleted in the registry but not on the nsqd. The nsqd does not
// repair that itself, because it announces each name only once per connection. Resync does not wait
// for the changes to be committed.
//
// Resync does not recreate a topic or channel that no longer exists in the state, unless it is
// ephemeral. There is one exception: when Resync registers a topic again for an nsqd, it also
// registers all of that nsqd's channels in the topic. Those channels were deleted along with the
// topic, and may be too new to be in any backup.
func (ss *Sessions) Resync(state *fsm.State, only string) {
	ss.resync(state, func(_ *inspected, n name) bool { return only == fsm.AllTopics || n.topic == only })
}

// ResyncSnapshot is like Resync for a snapshot, which may or may not cover a restore. A name that is marked as
// deleted stays so, unless it has come back for the nsqd's other sessions, or the nsqd has none that could tell.
func (ss *Sessions) ResyncSnapshot(state *fsm.State) {
	ss.resync(state, func(s *inspected, n name) bool {
		if !s.deleted[n] {
			return true
		}
		nsqd, _ := state.Producer(s.info.Producer())
		// A name that is held back gets its mark from the snapshot's history, which does not show undeletes.
		return (s.held != nil || s.committed(n)) && !s.isRegistered(state, n) && n.existsIn(state) &&
			(len(nsqd.Sessions) == 1 || state.Holds(n.topic, s.info.Producer()))
	})
}

// resync repairs the names for which restored returns true.
func (ss *Sessions) resync(state *fsm.State, restored func(*inspected, name) bool) {
	known := state.SessionsOf(ss.journal.ID(), ss.journal.Incarnation())
	for _, session := range ss.All() {
		s := &inspected{Session: session}
		s.mu.Lock()
		for n := range s.deleted {
			if restored(s, n) && n.existsIn(state) {
				delete(s.deleted, n)
			}
		}
		var err error
		if known[s.number] && !s.closed { // Otherwise its registrations have not been applied yet.
			err = s.resync(state, restored)
		}
		s.mu.Unlock()
		if err != nil {
			s.evict() // The nsqd registers everything when it reconnects.
		}
	}
}

// resync does the work of Sessions.resync for one session.
func (s *inspected) resync(state *fsm.State, restored func(*inspected, name) bool) (err error) {
	register := func(n name) {
		if err == nil {
			err = s.appendAcked(fsm.Register(0, n.topic, n.channel))
		}
	}
	// A name that is held back or queued will be registered anyway.
	missing := func(n name) bool { return restored(s, n) && !s.isRegistered(state, n) && s.committed(n) }
	for topic, channels := range s.names.all() {
		t := name{topic: topic}
		rejoins := missing(t) && (t.existsIn(state) || fsm.IsEphemeral(topic))
		if rejoins {
			register(t)
		} else if !s.isRegistered(state, t) {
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
	j := s.sessions.journal
	key := fsm.SessionKey{Replica: j.ID(), Incarnation: j.Incarnation(), Number: s.number}
	return state.Registered(s.info.Producer(), key, n.topic, n.channel)
}
