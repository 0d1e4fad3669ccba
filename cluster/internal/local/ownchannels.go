package local

import (
	"maps"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// OwnChannels returns the channels of a topic that this replica knows first-hand, in no particular order. They are
// those of its nsqds, and those that only the view has. deletedAt holds when the cluster last deleted each channel,
// with the empty name for the whole topic. The result is empty in serve mode, which lists only what is committed.
func (s *State) OwnChannels(topic string, deletedAt map[string]time.Time) []string {
	if !s.Overlays() {
		return nil
	}
	own := s.uncommittedChannels(topic)
	for channel, at := range deletedAt { // The clocks decide, as they will when this replica catches up.
		own.remove(fsm.Deletion{Topic: topic, Channel: channel}, at.Add(-clockTolerance))
	}
	channels := slices.Collect(maps.Keys(own.registeredAt[topic]))
	whole := fsm.Deletion{Topic: topic}
	for _, session := range s.cfg.Sessions.affectedBy(whole) {
		session.mu.Lock()
		for n := range session.names.coveredBy(whole) {
			if !session.closed && !session.deleted[n] {
				channels = append(channels, n.channel)
			}
		}
		session.mu.Unlock()
	}
	return channels
}

// uncommittedChannels returns the names of a topic that nsqds and HTTP writes have added to the view only.
func (s *State) uncommittedChannels(topic string) (own durableSet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.writes {
		if d, deletes := deletionOf(w.Change); deletes && w.applied {
			own.remove(d, w.shownAt)
		} else if w.Kind == fsm.KindCreateChannel && w.Topic == topic && w.applied {
			own.add(name{topic, w.Channel}, w.shownAt)
		}
	}
	ss := s.cfg.Sessions
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for channel, at := range ss.durable.registeredAt[topic] {
		own.add(name{topic, channel}, at)
	}
	return own
}
