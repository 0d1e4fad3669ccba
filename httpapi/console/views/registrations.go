package views

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/console/sampler"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// This file explains why /lookup does or does not return an nsqd for a topic.

// pair is a topic and an nsqd.
type pair struct {
	topic string
	nsqd  fsm.ProducerKey
}

// evidence is what the history and the sampler know about a pair.
type evidence struct {
	// heldAt is the newest log index at which the nsqd is known to have held the topic.
	heldAt       uint64
	tombstoned   *Event
	unregistered *Event
}

// candidate is a pair that may be displayed. Its held field is nil unless the nsqd has the topic
// registered now.
type candidate struct {
	pair
	held *fsm.Registration
	rank rank
}

// rank is the place of a candidate in the default order.
type rank uint8

const (
	// rankHidden is a current registration that /lookup omits.
	rankHidden rank = iota
	rankFormer
	// rankLacking and rankComplete are returned by /lookup, with and without a missing channel.
	rankLacking
	rankComplete
	// rankFormerOfMany keeps more than shortPage former registrations from burying the rest.
	rankFormerOfMany
	// rankNever is an nsqd that matches the search, but is not known to have had the topic.
	rankNever
)

func (c candidate) listed() bool { return c.held != nil && c.held.Listed }

// lackedChannels returns the first channels, up to limit, that the nsqd of a pair lacks. It reads the
// committed state, because an overlay does not always know which nsqds have a channel.
func (b *builder) lackedChannels(p pair, limit int) []string {
	return b.State.Committed().MissingOn(p.nsqd, p.topic, limit)
}

// nsqdsOfTopic lists the nsqds of the requested topic, each with the reason why /lookup does or
// does not return it.
func (b *builder) nsqdsOfTopic(topic fsm.TopicDetail) Registrations {
	known := b.evidence(func(p pair) bool { return p.topic == b.topic })
	all := b.withFormer(func(yield func(candidate) bool) {
		for i := range topic.Producers {
			if p := &topic.Producers[i]; !yield(candidate{pair: pair{b.topic, p.Producer()}, held: &p.Registration}) {
				return
			}
		}
	}, known)
	if b.text == "" {
		return b.explainPage(all, func(candidate) bool { return true }, nil, known)
	}

	// A search also covers the nsqds that never had the topic, because the missing registration may
	// be the problem that the user is investigating.
	var others []candidate
	matching := make(map[fsm.ProducerKey]bool)
	for _, n := range b.findNsqds(b.text) {
		matching[n.key] = true
		if p := (pair{b.topic, n.key}); known[p].heldAt == 0 && !b.State.Holds(p.topic, p.nsqd) {
			others = append(others, candidate{pair: p, rank: rankNever})
		}
	}
	isShown := func(c candidate) bool { return matching[c.nsqd] || b.matches(c.nsqd.String()) }
	return b.explainPage(all, isShown, others, known)
}

// topicsOfNsqd lists the topics of an nsqd, each with the reason why /lookup does or does not
// return the nsqd.
func (b *builder) topicsOfNsqd(nsqd fsm.ProducerKey) Registrations {
	known := b.evidence(func(p pair) bool { return p.nsqd == nsqd })
	all := b.withFormer(func(yield func(candidate) bool) {
		for held := range b.State.Registrations(nsqd) {
			if b.mayRead(held.Topic) && !yield(candidate{pair: pair{held.Topic, nsqd}, held: &held}) {
				return
			}
		}
	}, known)
	return b.explainPage(all, func(c candidate) bool { return b.matches(c.topic) }, nil, known)
}

// evidence collects what is known about the matching pairs.
func (b *builder) evidence(match func(pair) bool) map[pair]evidence {
	known := make(map[pair]evidence)
	ended := b.Sampler.Ended(func(h sampler.Holding) bool { return match(pair{h.Topic, h.Nsqd}) })
	for _, h := range ended {
		if b.mayRead(h.Topic) {
			known[pair{h.Topic, h.Nsqd}] = evidence{heldAt: h.Index}
		}
	}
	for _, e := range b.past().events {
		p := pair{e.Topic, fsm.ProducerKey(e.Producer)}
		if p.topic == "" || p.topic == history.AllTopics || p.nsqd == (fsm.ProducerKey{}) || !match(p) {
			continue
		}
		ev := known[p]
		ev.heldAt = max(ev.heldAt, e.Index)
		if e.Kind == history.Tombstoned {
			ev.tombstoned = newer(ev.tombstoned, e)
		} else if e.Kind == history.Unregistered && e.Channel == "" {
			ev.unregistered = newer(ev.unregistered, e)
		}
		known[p] = ev
	}
	return known
}

// withFormer yields the current registrations and then the former ones, most recent first, and ranks them.
func (b *builder) withFormer(current iter.Seq[candidate], known map[pair]evidence) iter.Seq[candidate] {
	var former []candidate
	for p := range known {
		if !b.State.Holds(p.topic, p.nsqd) {
			former = append(former, candidate{pair: p})
		}
	}
	slices.SortFunc(former, func(x, y candidate) int {
		return cmp.Or(
			cmp.Compare(known[y.pair].heldAt, known[x.pair].heldAt),
			cmp.Compare(x.topic, y.topic),
			cmp.Compare(x.nsqd.Address, y.nsqd.Address),
			cmp.Compare(x.nsqd.Port, y.nsqd.Port))
	})
	formerRank := rankFormer
	if len(former) > shortPage {
		formerRank = rankFormerOfMany
	}
	return func(yield func(candidate) bool) {
		for c := range current {
			switch {
			case !c.listed():
				c.rank = rankHidden
			case b.lackedChannels(c.pair, 1) != nil:
				c.rank = rankLacking
			default:
				c.rank = rankComplete
			}
			if !yield(c) {
				return
			}
		}
		for _, c := range former {
			if c.rank = formerRank; !yield(c) {
				return
			}
		}
	}
}

// explainPage returns the requested page of registrations, with a reason for each row. The totals count
// all candidates. The rows come from those that isShown selects, and from others.
func (b *builder) explainPage(
	all iter.Seq[candidate], isShown func(candidate) bool, others []candidate, known map[pair]evidence,
) Registrations {
	var r Registrations
	passes := func(c candidate) bool { return b.filter == filterNone || c.listed() == (b.filter == filterListed) }
	// Each scan of the rows also counts the totals, which saves a scan of all topics.
	rows := func(yield func(candidate) bool) {
		r = Registrations{}
		for c := range all {
			if c.listed() {
				r.Listed++
			} else {
				r.Missing++
			}
			if c.rank != rankComplete {
				r.Lacking += len(b.lackedChannels(c.pair, 1))
			}
			if isShown(c) && passes(c) && !yield(c) {
				return
			}
		}
		for _, c := range others {
			if passes(c) && !yield(c) {
				return
			}
		}
	}
	byColumn := registrationColumns.comparison(b.order)
	compare := func(x, y *candidate) int { return cmp.Or(byColumn(x, y), cmp.Compare(x.rank, y.rank)) }
	page := pageAcross(b.from, fullPage, func(skip, limit int) ([]candidate, int) {
		return sortedPage(rows, compare, skip, limit)
	}, nil)
	deleted := b.deletions()
	r.Page = mapPage(page, func(c candidate) Registration {
		return b.explain(c, known[c.pair], deleted.latestFor(c.topic))
	})
	b.addExpiries(r.Rows)
	return r
}

// explain determines why /lookup does or does not return one pair. lastDeletion is the newest
// deletion of the topic, or nil.
func (b *builder) explain(c candidate, ev evidence, lastDeletion *Event) Registration {
	r := Registration{Topic: c.topic, Nsqd: c.nsqd.String(), Listed: c.listed(), Channels: namesOf(nil)}
	r.Lacks = namesOf(b.lackedChannels(c.pair, math.MaxInt))
	because := func(reason Reason, cause *Event) Registration {
		r.Reason = reason
		r.Cause = cause
		return r
	}
	past := b.past().eventsOf(c.nsqd)
	row, present := b.State.Producer(c.nsqd)
	r.Drained = row.Drained != nil || (!present && b.Visible == nil && b.goneNsqd(c.nsqd).Drain != nil)

	if c.held != nil {
		r.Channels = namesOf(c.held.Channels)
		switch n := b.presentNsqd(&row); {
		case c.held.Tombstoned:
			return because(ReasonTombstoned, ev.tombstoned)
		case !c.held.Listed:
			return because(ReasonInactive, past.silent)
		case n.State == Interrupted:
			return because(ReasonInterrupted, n.Cause)
		}
		return because(ReasonRegistered, nil)
	}

	// An nsqd registers all its topics when it connects. A deletion from before its last connection
	// therefore does not explain why the topic is missing.
	switch {
	case !present:
		return because(ReasonGone, past.departed)
	case ev.unregistered != nil && ev.unregistered.Index == ev.heldAt:
		return because(ReasonUnregistered, ev.unregistered)
	case ev.heldAt > 0 && lastDeletion.isAfter(ev.heldAt) && !past.connected.isAfter(lastDeletion.Index):
		return because(ReasonDeleted, lastDeletion)
	}
	return because(ReasonNotRegistered, past.connected)
}

// addExpiries fills in the expiry time of each tombstoned row.
func (b *builder) addExpiries(rows []Registration) {
	tombstoned := make(map[string][]*Registration)
	for i := range rows {
		if r := &rows[i]; r.Reason == ReasonTombstoned {
			tombstoned[r.Topic] = append(tombstoned[r.Topic], r)
		}
	}
	if len(tombstoned) == 0 {
		return
	}
	for e := range b.State.Tombstones {
		for _, r := range tombstoned[e.Topic] {
			if r.Nsqd == e.Producer.String() {
				_, r.Expires = b.Replica.Tombstone(e.ID)
			}
		}
	}
}
