package local

import "github.com/raftlookupd/raftlookupd/fsm"

// This file holds what the repair of missing channels needs to know first-hand, and the corrections that it makes.

// Forecast is fsm.Registry.Forecast for the last known registry. Until a leader is known, that is the one on disk.
func (s *State) Forecast(m fsm.Mention) fsm.Forecast {
	if stored := s.onDisk.Load(); stored != nil && stored.Index() > s.cfg.Registry.Head().Index() {
		return stored.Forecast(m)
	}
	return s.cfg.Registry.Forecast(m)
}

// Channels returns the channels of a topic that the nsqd has registered on this connection, and those of them that
// an operator has deleted in the registry since.
func (s *Session) Channels(topic string) (all, deleted []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for n := range s.names.coveredBy(fsm.Deletion{Topic: topic}) {
		if n.channel == "" {
			continue
		}
		if all = append(all, n.channel); s.deleted[n] {
			deleted = append(deleted, n.channel)
		}
	}
	return all, deleted
}

// RegisterAgain registers a channel that the nsqd still has, and that a deletion has taken from the session in an
// up-to-date state. It brings no deleted topic back, and does not block.
func (s *Session) RegisterAgain(state *fsm.State, channel fsm.Name) {
	n := name{channel.Topic, channel.Channel}
	s.correct(fsm.Register(0, n.topic, n.channel), func() bool {
		return s.deleted[n] && (&inspected{Session: s}).hasLost(state, n)
	})
}

// UnregisterAgain repeats the UNREGISTER of a channel, unless the nsqd has registered it since. It does not block.
func (s *Session) UnregisterAgain(channel fsm.Name) {
	n := name{channel.Topic, channel.Channel}
	s.correct(fsm.Unregister(0, n.topic, n.channel), func() bool { return !s.names.contains(n) })
}

// correct queues a change of a channel if the session has its topic, and isNeeded reports true under the lock.
func (s *Session) correct(c fsm.Change, isNeeded func() bool) {
	var err error
	s.mu.Lock()
	if !s.closed && s.wants(name{topic: c.Topic}) && isNeeded() {
		err = s.appendAcked(c)
	}
	s.mu.Unlock()
	if err != nil {
		s.evict()
	}
}
