package local

import (
	"iter"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// maxDurable bounds the names that are remembered for nsqds that come and go while holding. Each
// takes about 256 bytes.
var maxDurable = platform.MemoryShare(16<<20, 64) / 256

// durableSet holds the durable names that were registered while the sessions were holding. An nsqlookupd
// keeps such a name after its nsqd has gone. The zero value is empty.
type durableSet struct {
	// registeredAt holds the time of the last REGISTER, by topic and channel. The empty channel is the topic.
	registeredAt map[string]map[string]time.Time
	size         int
}

// durableNames owns the changes that create the names of a durableSet.
type durableNames struct{}

// Complete implements journal.Completer.
func (durableNames) Complete(uint64, error) {}

// keep remembers the durable part of a registered name.
func (ss *Sessions) keep(n name) {
	if n = n.durablePart(); n.topic == "" {
		return
	}
	ss.mu.Lock()
	defer ss.mu.Unlock()
	ss.durable.add(n, time.Now())
}

// queuedName is the durable part of a REGISTER in the journal.
type queuedName struct {
	name
	number uint64
}

// keepQueued is like keep for a change that has been queued. It matters only while rejoining, when a new view
// may be copied from a registry that lacks the change, and the nsqd may have gone by then.
func (ss *Sessions) keepQueued(c *fsm.Change, number uint64) {
	if c.Kind != fsm.KindRegister || ss.stage.Load().phase != rejoining {
		return
	}
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if len(ss.queuedNames) < maxDurable {
		ss.queuedNames = append(ss.queuedNames, queuedName{name{c.Topic, c.Channel}.durablePart(), number})
	}
}

// repeatQueuedNames creates in the view the queued names that its base lacks, unless they have been deleted
// through this replica since. The caller must hold s.mu.
func (s *State) repeatQueuedNames() {
	ss, deletions := s.cfg.Sessions, s.deletionsWhere(func(*write) bool { return true })
	me, _ := s.view.base.Replica(ss.journal.ID())
	ss.mu.Lock()
	defer ss.mu.Unlock()
	ss.queuedNames = slices.DeleteFunc(ss.queuedNames, func(q queuedName) bool { return q.number <= me.Last })
	for _, q := range ss.queuedNames {
		if n := deletions.surviving(q.name, q.number); n.channel != "" {
			s.view.feed.Add(fsm.CreateChannel(n.topic, n.channel))
		} else if n.topic != "" {
			s.view.feed.Add(fsm.CreateTopic(n.topic))
		}
	}
}

func (set *durableSet) add(n name, registeredAt time.Time) {
	if set.size >= maxDurable {
		return
	}
	if set.registeredAt == nil {
		set.registeredAt = make(map[string]map[string]time.Time)
	}
	channels := set.registeredAt[n.topic]
	if channels == nil {
		channels = make(map[string]time.Time)
		set.registeredAt[n.topic] = channels
	}
	before := len(channels)
	for _, channel := range []string{"", n.channel} {
		if registeredAt.After(channels[channel]) {
			channels[channel] = registeredAt
		}
	}
	set.size += len(channels) - before
}

// remove removes the names that a deletion covers, unless they were registered after it. It returns them.
func (set *durableSet) remove(d fsm.Deletion, deletedAt time.Time) (removed []name) {
	for topic, channels := range set.topics(d.Topic) {
		for channel, registeredAt := range channels {
			if (d.Channel == "" || d.Channel == channel) && !registeredAt.After(deletedAt) {
				delete(channels, channel)
				removed = append(removed, name{topic, channel})
			}
		}
		if len(channels) == 0 {
			delete(set.registeredAt, topic)
		}
	}
	set.size -= len(removed)
	return removed
}

// topics returns the part of registeredAt for one topic, or for fsm.AllTopics.
func (set *durableSet) topics(topic string) map[string]map[string]time.Time {
	if topic == fsm.AllTopics {
		return set.registeredAt
	}
	return map[string]map[string]time.Time{topic: set.registeredAt[topic]}
}

// creations yields the changes that create the names of one topic, or of fsm.AllTopics.
func (set *durableSet) creations(only string) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for topic, channels := range set.topics(only) {
			if len(channels) == 1 && !yield(fsm.CreateTopic(topic)) {
				return
			}
			for channel := range channels {
				if channel != "" && !yield(fsm.CreateChannel(topic, channel)) {
					return
				}
			}
		}
	}
}
