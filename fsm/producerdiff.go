package fsm

import (
	"slices"
	"sync/atomic"
)

// ProducerDiff describes how the producers that /lookup lists for a topic have changed between two states.
// It is shared between callers and must not be modified.
type ProducerDiff struct {
	// Before is the number of producers in the earlier state.
	Before int
	// Changed is set if a producer was added or removed, or is listed with other details.
	Changed bool
	// Unlisted holds the producers that only the earlier state lists.
	Unlisted []ProducerKey
	// since identifies the earlier version of the topic by its modifiedIndex.
	since uint64
}

// listedProducers caches the listed producers of one version of a topic, and the last ProducerDiff that led to it.
type listedProducers struct {
	sessions []*session
	diff     atomic.Pointer[ProducerDiff]
}

// DiffProducers compares a topic with its version in an earlier state of the same registry, or returns
// false if the topic does not exist. Every stream of a topic asks after each change, so the result is cached.
func (s *State) DiffProducers(earlier *State, name string) (*ProducerDiff, bool) {
	t, _ := s.topics.Get(name)
	if t == nil || !t.isRegistered {
		return nil, false
	}
	now := s.listedIn(t)
	was, _ := earlier.topics.Get(name)
	if was == nil || !was.isRegistered {
		return compareListed(nil, now.sessions), true
	}
	diff := now.diff.Load()
	if diff == nil || diff.since != was.modifiedIndex {
		diff = compareListed(earlier.listedIn(was).sessions, now.sessions)
		diff.since = was.modifiedIndex
		now.diff.Store(diff)
	}
	return diff, true
}

func (s *State) listedIn(t *topic) *listedProducers {
	listed := &t.cache.rareResponses().listed
	if listed.Load() == nil {
		listed.CompareAndSwap(nil, &listedProducers{sessions: s.visibleSessions(t)})
	}
	return listed.Load()
}

// compareListed compares two lists that are sorted by producer.
func compareListed(before, after []*session) *ProducerDiff {
	isSame := func(a, b *session) bool { return a.identity == b.identity || a.info == b.info }
	diff := &ProducerDiff{Before: len(before), Changed: !slices.EqualFunc(before, after, isSame)}
	for _, o := range before {
		for len(after) > 0 && after[0].identity != o.identity && after[0].producer.compare(o.producer) < 0 {
			after = after[1:]
		}
		if len(after) > 0 && (after[0].identity == o.identity || after[0].producer == o.producer) {
			after = after[1:]
		} else {
			diff.Unlisted = append(diff.Unlisted, o.producer)
		}
	}
	return diff
}

// IsActive reports whether /nodes lists an nsqd.
func (s *State) IsActive(k ProducerKey) bool {
	p := s.producer(k)
	return p != nil && p.active()
}
