package raftnet

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// contacts records, for each replica, the send time of this leader's newest request that the
// replica acknowledged in the same term. A replica cannot have voted in a later term before that
// time. Once a quorum has been contacted, no other leader can therefore have been elected before
// the earliest of their times.
type contacts struct {
	mu     sync.Mutex
	newest map[string]contact
}

// contact identifies a request that got a response.
type contact struct {
	term uint64
	sent time.Time
}

// answered records that a replica responded, in the given term, to a request of that term.
func (c *contacts) answered(id string, term uint64, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.newest[id]
	if term < was.term || (term == was.term && !sent.After(was.sent)) {
		return
	}
	if c.newest == nil {
		c.newest = make(map[string]contact)
	}
	// This replica is new, and often replaces one that is gone for good, so drop the contacts that
	// are over an hour old.
	if was == (contact{}) {
		maps.DeleteFunc(c.newest, func(_ string, old contact) bool { return sent.Sub(old.sent) > time.Hour })
	}
	c.newest[id] = contact{term, sent}
}

// in implements Transport.LastContacts.
func (c *contacts) in(term uint64, ids []string) []time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	times := make([]time.Time, len(ids))
	for i, id := range ids {
		if last := c.newest[id]; last.term == term {
			times[i] = last.sent
		}
	}
	return times
}

// LastContacts returns, for each of the replicas, the send time of the newest request that it
// responded to in the given term, or the zero time if there is none.
func (t *Transport) LastContacts(term uint64, ids []string) []time.Time {
	return t.contacts.in(term, ids)
}

// MajorityContact returns the latest time at which a majority of the voters had been in contact, or
// the zero time. others holds the last contacts with the other voters. If voter is set, this
// replica counts as a voter that is in contact now.
func MajorityContact(now time.Time, voter bool, others []time.Time) time.Time {
	all := slices.Clone(others)
	if voter {
		all = append(all, now)
	}
	if len(all) == 0 {
		return time.Time{}
	}
	slices.SortFunc(all, func(a, b time.Time) int { return b.Compare(a) })
	return all[len(all)/2]
}
