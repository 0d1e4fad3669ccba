package sampler

import (
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

const (
	// maxHoldings is the number of ended holdings that a Sampler keeps.
	maxHoldings = 1 << 15
	// maxAddress is the length of the longest broadcast address whose holdings are kept. IDENTIFY
	// admits 64 KiB, but no host name is longer than this.
	maxAddress = 255
)

// Holding states that an nsqd had registered a topic at a log index.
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

// advance records the registrations that were removed by departures and deletions since the
// previous state. It finds those registrations in the previous state, and scans the topics only if
// an nsqd has left.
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
		// Evicting a quarter at a time keeps the cost per holding constant.
		h.ended = newest(h.ended, maxHoldings*3/4)
	}
	h.ended = append(h.ended, ended)
}
