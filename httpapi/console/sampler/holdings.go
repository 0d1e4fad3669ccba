package sampler

import (
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

const (
	// maxHoldings is the maximum number of Holding records that a Sampler keeps.
	maxHoldings = 1 << 15
	// maxAddress limits the length of the broadcast address in a Holding. Registrations with a
	// longer address are not recorded. IDENTIFY accepts up to 64 KiB, but no real host name exceeds
	// this limit.
	maxAddress = 255
)

// Holding records that an nsqd had a topic registered as of a given log index.
type Holding struct {
	Topic string
	Nsqd  fsm.ProducerKey
	Index uint64
}

// holdings remembers the registrations that ended because the nsqd left or the topic was deleted.
// The history records both events, but not the registrations that they removed.
type holdings struct {
	previous *fsm.State
	ended    []Holding // oldest first
}

// advance records the registrations that have ended since the previous state because an nsqd left
// or a topic was deleted. It looks those registrations up in the previous state, and scans all
// topics only if an nsqd has left.
func (h *holdings) advance(state *fsm.State) {
	before := h.previous
	h.previous = state
	if before == nil || state.Index() <= before.Index() {
		return
	}
	recent := func(kind history.Kind) []history.Record {
		return state.History(history.Filter{Kind: kind, After: before.Index()})
	}

	deleted := make(map[string]bool)
	for _, r := range recent(history.TopicDeleted) {
		if !deleted[r.Topic] {
			deleted[r.Topic] = true
			detail, _ := before.TopicDetail(r.Topic)
			for _, p := range detail.Producers {
				h.add(Holding{Topic: detail.Topic, Nsqd: p.Producer(), Index: before.Index()})
			}
		}
	}

	left := make(map[fsm.ProducerKey]bool)
	for _, r := range append(recent(history.NsqdDisconnected), recent(history.NsqdExpired)...) {
		if r.Unlisted {
			left[fsm.ProducerKey(r.Producer)] = true
		}
	}
	for topic, nsqd := range before.TopicsOf(left) {
		h.add(Holding{Topic: topic, Nsqd: nsqd, Index: before.Index()})
	}
}

func (h *holdings) add(ended Holding) {
	if len(ended.Nsqd.Address) > maxAddress {
		return
	}
	if len(h.ended) == maxHoldings {
		// Evict a quarter of the records at a time, so that the amortized cost of adding one is
		// constant.
		h.ended = newest(h.ended, maxHoldings*3/4)
	}
	h.ended = append(h.ended, ended)
}
