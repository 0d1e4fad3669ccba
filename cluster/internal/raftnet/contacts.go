package raftnet

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Contacts holds, for each replica, when the newest message was sent that it has answered in the same term. A leader
// knows from it until when it surely led. A voter that answers in a term had voted in no later one when the message was
// sent.
type contacts struct {
	mu     sync.Mutex
	newest map[string]contact
}

// contact is one answered message.
type contact struct {
	term uint64
	sent time.Time
}

// answered records an answer that has the same term as the message.
func (c *contacts) answered(id string, term uint64, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.newest[id]
	if term < was.term || term == was.term && !sent.After(was.sent) {
		return
	}
	if c.newest == nil {
		c.newest = make(map[string]contact)
	}
	if was == (contact{}) { // A new replica often replaces one that will never respond again.
		maps.DeleteFunc(c.newest, func(_ string, old contact) bool { return sent.Sub(old.sent) > time.Hour })
	}
	c.newest[id] = contact{term, sent}
}

// In returns the time of the newest contact in a term with each of the replicas, the zero time for none.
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

// LastContacts returns, for each of the replicas, when the newest request was sent that it responded to
// in the given term, or the zero time if there is none.
func (t *Transport) LastContacts(term uint64, ids []string) []time.Time {
	return t.contacts.in(term, ids)
}

// MajorityContact returns the newest time at which a majority of the voters was in contact, the
// zero time for none. others holds the contacts with the other voters. If voter, this replica votes
// too, and is in contact now.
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
