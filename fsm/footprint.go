package fsm

import "github.com/raftlookupd/raftlookupd/internal/history"

// These are the approximate sizes in memory of the registry's elements, in bytes, if every name has
// the maximum length. TestFootprint compares them with the heap.
const (
	TopicBytes         = 512
	ChannelBytes       = 192
	sessionBytes       = 1280
	topicHolderBytes   = 112
	channelHolderBytes = 32
)

// Footprint estimates the memory that the registry occupies, in bytes. Unlike a measurement of the heap,
// the estimate is the same on every replica, and does not move with garbage or with large requests.
func (h *Head) Footprint() int64 {
	c := h.counts
	return int64(c.Topics)*TopicBytes + int64(c.Channels)*ChannelBytes +
		int64(c.Sessions+c.Orphans)*sessionBytes + h.holderBytes
}

// HistoryBytes estimates the memory that the history occupies, without the names that deletions removed.
func (r *Registry) HistoryBytes() int64 { return int64(r.notes.log.Bytes()) }

// SetBudget makes the names that deletions removed yield to the registry, so that both fit in the given
// bytes. It affects only what LastRemoval knows and what Lookup caches, so replicas with different budgets
// still agree.
func (r *Registry) SetBudget(bytes int64) { r.budget.Store(bytes) }

// Budget returns the argument of SetBudget, or 0.
func (r *Registry) Budget() int64 { return r.budget.Load() }

// canCacheLookups reports whether the /lookup bodies of all topics would fit in half of the budget, if all
// nsqds were like the given ones. A body repeats what its nsqds have sent in IDENTIFY, so the bodies can be
// many times larger than the registry.
func (h *Head) canCacheLookups(sample []*session) bool {
	var bytes int64
	for _, s := range sample {
		bytes += int64(len(s.infoJSON))
	}
	return h.budget == 0 || h.holderBytes/topicHolderBytes*bytes <= h.budget/2*int64(len(sample))
}

// listingShare is the part of the budget that a cached body of /topics or /nodes may take. It is small
// because each slow reader may hold a version of its own.
const listingShare = 64

// CanCacheTopics reports whether memory allows a call of State.Topics. If not, use State.StreamTopics.
func (h *Head) CanCacheTopics() bool {
	return h.budget == 0 || int64(h.counts.Topics)*(MaxNameLength+3) <= h.budget/listingShare
}

// CanCacheNodes reports whether memory allows a call of State.Nodes. If not, use State.StreamNodes.
func (h *Head) CanCacheNodes() bool {
	// A topic of an nsqd takes about half as much in the body as in the registry.
	const nodeBytes = 256
	return h.budget == 0 || h.holderBytes/2+int64(h.counts.Producers)*nodeBytes <= h.budget/listingShare
}

// roomForRemoved returns how many bytes of removed names to keep beside the given registry. A third of the
// budget holds all the names of a full registry. The minimum lets even a full registry undo
// small deletions.
func (r *Registry) roomForRemoved(h *Head) int {
	budget := r.budget.Load()
	if budget == 0 {
		return history.MaxRemovedBytes
	}
	free := budget - h.Footprint() - r.HistoryBytes()
	return int(min(max(free, budget/16), budget/3, history.MaxRemovedBytes))
}
