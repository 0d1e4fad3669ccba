package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/tidwall/btree"
)

// The registry is sorted by topic. This file lists it in other orders without copying it, by scanning
// it once for each batch of the result.

const (
	// maxBatches makes the batches of a huge result larger, so that the time stays linear.
	maxBatches = 16
	// minPairBatch and minNameBatch each take about half a megabyte.
	minPairBatch = 1 << 16
	minNameBatch = 1 << 13
)

// topicsOf holds the topics of one key, sorted by name.
type topicsOf[K any] struct {
	key    K
	topics iter.Seq[*topic]
}

// topicGroup is one key in groupTopics.
type topicGroup[K any] struct {
	key   K
	count int
	// topics is nil unless the group is in the current batch.
	topics []*topic
}

// groupTopics groups pairs by their keys. The given keys come first, even if they have no topic, and
// the others follow in the order of their first pair. minBatch is the number of pairs that may be
// held at once.
func groupTopics[K comparable](keys []K, pairs iter.Seq2[K, *topic], minBatch int) iter.Seq[topicsOf[K]] {
	return func(yield func(topicsOf[K]) bool) {
		groups, byKey, total := countPairs(keys, pairs, minBatch)
		batchSize := max(minBatch, total/maxBatches)
		for i, g := range groups {
			var topics iter.Seq[*topic]
			if g.count > batchSize {
				topics = topicsWithKey(g.key, pairs)
			} else {
				if len(g.topics) < g.count {
					loadBatch(groups[i:], byKey, pairs, batchSize)
				}
				topics, g.topics = slices.Values(g.topics), nil
			}
			if !yield(topicsOf[K]{g.key, topics}) {
				return
			}
		}
	}
}

// countPairs returns the groups in order and by key. It also loads them, if there are at most
// batchSize pairs.
func countPairs[K comparable](
	keys []K, pairs iter.Seq2[K, *topic], batchSize int,
) (groups []*topicGroup[K], byKey map[K]*topicGroup[K], total int) {
	byKey = make(map[K]*topicGroup[K], len(keys))
	groupOf := func(key K) *topicGroup[K] {
		g := byKey[key]
		if g == nil {
			g = &topicGroup[K]{key: key}
			groups, byKey[key] = append(groups, g), g
		}
		return g
	}
	for _, key := range keys {
		groupOf(key)
	}
	for key, t := range pairs {
		g := groupOf(key)
		g.count++
		if total++; total <= batchSize {
			g.topics = append(g.topics, t)
		}
	}
	if total > batchSize {
		for _, g := range groups {
			g.topics = nil
		}
	}
	return groups, byKey, total
}

// loadBatch loads the first groups, as far as they have at most batchSize pairs together.
func loadBatch[K comparable](
	groups []*topicGroup[K], byKey map[K]*topicGroup[K], pairs iter.Seq2[K, *topic], batchSize int,
) {
	for _, g := range groups {
		if batchSize -= g.count; batchSize < 0 {
			break
		}
		g.topics = make([]*topic, 0, g.count)
	}
	for key, t := range pairs {
		if g := byKey[key]; g.topics != nil {
			g.topics = append(g.topics, t)
		}
	}
}

func topicsWithKey[K comparable](wanted K, pairs iter.Seq2[K, *topic]) iter.Seq[*topic] {
	return func(yield func(*topic) bool) {
		for key, t := range pairs {
			if key == wanted && !yield(t) {
				return
			}
		}
	}
}

// nodes yields the primary session of each active nsqd, with the topics that its active sessions hold.
// If visible is not nil, it selects the topics, and an nsqd without such a topic is omitted.
func (s *State) nodes(visible func(topic string) bool) iter.Seq[topicsOf[*session]] {
	type placement struct {
		primary *session
		active  sessionMask
	}
	primaries := make([]*session, 0, s.counts.Producers)
	cohorts := make(map[*cohort]placement, s.counts.Producers)
	for p := range s.producers.Scan {
		if !p.active() {
			continue
		}
		primary := p.primary()
		primaries = append(primaries, primary)
		for _, o := range p.sessions {
			if o.active {
				cohorts[o.cohort] = placement{primary, cohorts[o.cohort].active | o.bit()}
			}
		}
	}
	pairs := func(yield func(*session, *topic) bool) {
		for name, t := range s.topics.Scan {
			if visible != nil && !visible(name) {
				continue
			}
			var previous *session // A producer has several adjacent holders if it has several cohorts.
			for _, h := range t.holders.sortedHolders() {
				if at := cohorts[h.cohort]; at.active&h.sessions != 0 && at.primary != previous {
					if previous = at.primary; !yield(at.primary, t) {
						return
					}
				}
			}
		}
	}
	if visible != nil {
		having := make(map[*session]bool)
		for primary := range pairs {
			having[primary] = true
		}
		primaries = slices.DeleteFunc(primaries, func(primary *session) bool { return !having[primary] })
	}
	return groupTopics(primaries, pairs, minPairBatch)
}

// allChannels yields the channel names of all topics, sorted. A name is repeated for each of its topics.
func (s *State) allChannels(yield func(string) bool) {
	batchSize := max(minNameBatch, s.counts.Channels/maxBatches)
	for after, isFull := "", true; isFull; {
		var batch btree.Map[string, int]
		last := ""
		for _, t := range s.topics.Scan {
			for c := range t.channels.all {
				if c.name <= after || (batch.Len() == batchSize && c.name > last) {
					continue
				}
				count, _ := batch.Get(c.name)
				if batch.Set(c.name, count+1); batch.Len() > batchSize {
					batch.PopMax()
				}
				last, _, _ = batch.Max()
			}
		}
		for name, count := range batch.Scan {
			for range count {
				if !yield(name) {
					return
				}
			}
		}
		after, isFull = last, batch.Len() == batchSize
	}
}

// HeldByKey is like Held, but sorts the rows by "category:topic:channel", as nsqlookupd's /debug does.
func (s *State) HeldByKey(yield func(Held) bool) {
	index := s.cohortIndex()
	for t := range s.topicsByKey {
		if !t.held(index, func(h Held) bool { return h.Category != "channel" || yield(h) }) {
			return
		}
	}
	for h := range s.Held {
		if h.Category != "client" {
			break
		}
		if !yield(h) {
			return
		}
	}
	for t := range s.topicsByKey {
		more := true
		t.held(index, func(h Held) bool {
			more = h.Category != "topic" || yield(h)
			return more && h.Category == "topic"
		})
		if !more {
			return
		}
	}
}

// topicsByKey yields the topics in the order that they have with a colon after each name. A name thus
// waits for those that continue it with a smaller character, as "a" does for "a-b".
func (s *State) topicsByKey(yield func(*topic) bool) {
	var waiting []*topic
	for name, t := range s.topics.Scan {
		for ; len(waiting) > 0; waiting = waiting[:len(waiting)-1] {
			next := waiting[len(waiting)-1]
			if rest, continues := strings.CutPrefix(name, next.name); continues && rest < ":" {
				break
			}
			if !yield(next) {
				return
			}
		}
		waiting = append(waiting, t)
	}
	for _, t := range slices.Backward(waiting) {
		if !yield(t) {
			return
		}
	}
}
