package views

import (
	"cmp"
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
}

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
	var all []candidate
	for i := range topic.Producers {
		p := &topic.Producers[i]
		all = append(all, candidate{pair{b.topic, p.Producer()}, &p.Registration})
	}
	all = b.withFormer(all, known)
	if b.text == "" {
		return b.explainPage(all, all, known)
	}

	// A search also covers the nsqds that never had the topic, because the missing registration may
	// be the problem that the user is investigating.
	var others []candidate
	matching := make(map[fsm.ProducerKey]bool)
	for _, n := range b.findNsqds(b.text) {
		matching[n.key] = true
		if p := (pair{b.topic, n.key}); known[p].heldAt == 0 && !b.State.Holds(p.topic, p.nsqd) {
			others = append(others, candidate{pair: p})
		}
	}
	shown := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool {
		return !matching[c.nsqd] && !b.matches(c.nsqd.String())
	})
	return b.explainPage(all, append(shown, others...), known)
}

// topicsOfNsqd lists the topics of an nsqd, each with the reason why /lookup does or does not
// return the nsqd.
func (b *builder) topicsOfNsqd(nsqd fsm.ProducerKey, held []fsm.Registration) Registrations {
	known := b.evidence(func(p pair) bool { return p.nsqd == nsqd })
	all := make([]candidate, len(held))
	for i := range held {
		all[i] = candidate{pair{held[i].Topic, nsqd}, &held[i]}
	}
	all = b.withFormer(all, known)
	shown := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool { return !b.matches(c.topic) })
	return b.explainPage(all, shown, known)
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

// withFormer merges the former registrations with the current ones, in this order: current
// registrations that /lookup omits; former registrations, most recent first; current registrations
// that /lookup returns, beginning with those that lack a channel. If there are more than shortPage
// former registrations, they go last instead, so that they do not bury the rest.
func (b *builder) withFormer(current []candidate, known map[pair]evidence) []candidate {
	var hidden, lacking, complete, former []candidate
	for _, c := range current {
		switch {
		case !c.listed():
			hidden = append(hidden, c)
		case b.lackedChannels(c.pair, 1) != nil:
			lacking = append(lacking, c)
		default:
			complete = append(complete, c)
		}
	}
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
	if len(former) > shortPage {
		return slices.Concat(hidden, lacking, complete, former)
	}
	return slices.Concat(hidden, former, lacking, complete)
}

// explainPage returns the requested page of registrations, with a reason for each row. The rows
// come from shownRows, and the totals are counted over allRows.
func (b *builder) explainPage(allRows, shownRows []candidate, known map[pair]evidence) Registrations {
	var r Registrations
	for _, c := range allRows {
		if c.listed() {
			r.Listed++
		} else {
			r.Missing++
		}
		r.Lacking += len(b.lackedChannels(c.pair, 1))
	}
	if b.filter != filterNone {
		shownRows = slices.DeleteFunc(shownRows, func(c candidate) bool {
			return c.listed() != (b.filter == filterListed)
		})
	}
	shownRows = registrationColumns.sorted(shownRows, b.order)
	deleted := b.deletions()
	r.Page = mapPage(pageOf(shownRows, b.from, fullPage), func(c candidate) Registration {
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
