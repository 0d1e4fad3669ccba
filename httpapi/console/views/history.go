package views

import (
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

const (
	// groupGap is the longest pause between two events of one group.
	groupGap    = time.Minute
	maxGroups   = 30
	maxExamples = 3
)

func (b *builder) history() *Page[Event] {
	nsqd := history.Producer(b.resolveNsqd(b.nsqd))
	page := b.findEvents(b.from, fullPage, b.order, func(e *Event) bool {
		switch {
		case b.topic != "" && !e.concerns(b.topic),
			b.nsqd != "" && (e.Producer != nsqd || nsqd == history.Producer{}),
			b.filter == filterUnlisted && !e.Unlisted,
			len(b.kinds) > 0 && !slices.Contains(b.kinds, e.Kind),
			b.upTo > 0 && e.Index > b.upTo,
			e.Time.Before(b.since),
			!b.until.IsZero() && e.Time.After(b.until):
			return false
		}
		return b.text == "" || b.matches(e.Replicas...) ||
			b.matches(e.Topic, e.Channel, e.Producer.String(), e.Node(), e.Nsqd.Hostname, e.Address, e.Caller)
	})
	return &page
}

// findEvents returns a page of the matching events. By default, the newest comes first.
func (b *builder) findEvents(from, size int, o order, match func(*Event) bool) Page[Event] {
	var found []*Event
	for _, e := range b.past().events {
		if match(e) {
			found = append(found, e)
		}
	}
	return mapPage(pageOf(eventColumns.sorted(found, o), from, size), func(e *Event) Event { return *e })
}

func (e *Event) concerns(topic string) bool { return e.Topic == topic || e.Topic == history.AllTopics }

// cause is what the events of one group have in common.
type cause struct {
	kind     history.Kind
	unlisted bool
	// client and caller identify the HTTP client that requested the change, if there was one.
	client string
	caller string
}

// subject is what an event affected.
type subject struct {
	topic   string
	channel string
	nsqd    history.Producer
	replica string
}

func (e *Event) cause() cause {
	c := cause{kind: e.Kind, unlisted: e.Unlisted}
	if isRequest(&e.Record) {
		c.client = e.Address
		c.caller = e.Caller
	}
	return c
}

func (e *Event) subject() subject {
	switch {
	case e.Kind == history.Tombstoned || e.Kind == history.Unregistered:
		return subject{topic: e.Topic, channel: e.Channel, nsqd: e.Producer}
	case e.Topic != "":
		return subject{topic: e.Topic, channel: e.Channel}
	case e.Producer != history.Producer{}:
		return subject{nsqd: e.Producer}
	}
	return subject{replica: e.Replica}
}

// recentEvents returns the newest groups of events, and marks those whose beginning the history may
// have evicted.
func (b *builder) recentEvents() []EventGroup {
	groups := groupEvents(b.past().events)
	for i := range groups {
		earlier := groups[i].Examples[0].Record
		earlier.Time = groups[i].Since.Add(-groupGap)
		groups[i].More = b.State.HistoryMayLack(&earlier)
	}
	return groups
}

// groupEvents returns the newest groups of the given events, which are sorted newest first. The events
// of one topic, nsqd or replica stay in order: none joins a group above that of a newer one.
func groupEvents(events []*Event) []EventGroup {
	type openGroup struct {
		position int
		subjects map[subject]bool
	}
	groups := []EventGroup{}
	open := make(map[cause]*openGroup)
	lastPosition := make(map[subject]int)
	for _, e := range events {
		owner := subject{topic: e.Topic}
		switch e.Topic {
		case "":
			owner = e.subject()
		case history.AllTopics:
			clear(open)
		}
		o := open[e.cause()]
		if o == nil || o.position < lastPosition[owner] || groups[o.position].Since.Sub(e.Time) > groupGap {
			if len(groups) == maxGroups {
				lastPosition[owner] = maxGroups
				continue
			}
			o = &openGroup{position: len(groups), subjects: make(map[subject]bool)}
			open[e.cause()] = o
			groups = append(groups, EventGroup{Replicas: []string{}})
		}
		lastPosition[owner] = o.position
		g := &groups[o.position]
		g.Since = e.Time
		for _, replica := range e.Replicas {
			g.Replicas = withName(g.Replicas, replica)
		}
		if !o.subjects[e.subject()] {
			o.subjects[e.subject()] = true
			if g.Count++; g.Count <= maxExamples {
				g.Examples = append(g.Examples, *e)
			}
		}
	}
	return groups
}
