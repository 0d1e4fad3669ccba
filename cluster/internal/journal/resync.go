package journal

import "github.com/raftlookupd/raftlookupd/fsm"

// Resync repairs the registrations of connected nsqds. If an nsqd has announced a topic or channel
// that the given state lacks, Resync registers that name again. A name goes missing when it is
// deleted in the registry but not on the nsqd. The nsqd does not repair that itself, because it
// announces each name only once per connection. Resync does not wait for the changes to be
// committed.
//
// Resync does not recreate a topic or channel that no longer exists in the state, unless it is
// ephemeral. There is one exception: when Resync registers a topic again for an nsqd, it also
// registers all of that nsqd's channels in the topic. Those channels were deleted along with the
// topic, and may be too new to be in any backup.
func (ss *Sessions) Resync(state *fsm.State) {
	incarnation := ss.journal.Incarnation()
	known := state.SessionsOf(ss.journal.id, incarnation)
	for _, s := range ss.All() {
		if !known[s.Number()] {
			continue // The session's registrations have not been applied yet.
		}
		if err := s.resync(state, incarnation); err != nil {
			s.evict() // The nsqd registers everything when it reconnects.
		}
	}
}

func (s *Session) resync(state *fsm.State, incarnation uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil
	}
	key := fsm.SessionKey{Replica: s.sessions.journal.id, Incarnation: incarnation, Number: s.number}
	registered := func(topic, channel string) bool { return state.Registered(s.info.Producer(), key, topic, channel) }
	var err error
	register := func(topic, channel string) {
		if err == nil {
			err = s.appendAcked(fsm.Register(0, topic, channel))
		}
	}
	for topic, channels := range s.names.all() {
		rejoins := !registered(topic, "")
		if rejoins {
			if exists, _, _ := state.Size(topic, ""); !exists && !fsm.IsEphemeral(topic) {
				continue
			}
			register(topic, "")
		}
		for _, channel := range channels {
			_, exists, _ := state.Size(topic, channel)
			if (rejoins || exists || fsm.IsEphemeral(channel)) && !registered(topic, channel) {
				register(topic, channel)
			}
		}
	}
	return err
}
