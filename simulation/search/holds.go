package search

import (
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/nsqlookupd"
)

// A replica acknowledges the REGISTER of a topic without a channel, but lists the nsqd only after the repair. These
// are the limits of that hold, which simulation/README.md states.
const (
	// briefHold applies after the connection's first PING, when the registry knows that the topic is new.
	briefHold = 2 * time.Second
	// openingHold applies before that PING. The replica may wait 10 s for a first message, and 5 s for declarations.
	openingHold = 15*time.Second + briefHold
	// longestHold applies if a fault may have delayed the repair.
	longestHold = time.Minute
)

// hold is the time for which a replica may keep one topic of one connection unlisted.
type hold struct {
	began time.Time
	// limit applies unless there is a fault.
	limit time.Duration
	// ended is when the nsqd registered a channel of the topic or unregistered it, or never.
	ended time.Time
}

// noteHold records an acknowledged command that may begin or end a hold. The caller must not have updated
// c.registered yet.
func (d *nsqd) noteHold(c *contact, verb string, name entry) {
	h := c.holds[name.Topic]
	_, isRegistered := c.registered[name.Topic]
	isBare := verb == "REGISTER" && name.Channel == ""
	switch {
	case isBare && !isRegistered && len(d.group.durableChannelsEver(name.Topic)) > 0:
		h = &hold{began: time.Now(), limit: openingHold, ended: never}
		if c.lastPing.After(c.connectedAt) {
			h.limit = briefHold
		}
		c.holds[name.Topic] = h
	case h != nil && !isBare && h.ended.Equal(never):
		h.ended = time.Now()
	}
}

// durableChannelsEver returns the durable channels of a topic that any client or nsqd has ever created.
func (g *group) durableChannelsEver(topic string) map[entry]bool {
	channels := make(map[entry]bool)
	add := func(created map[entry]time.Time) {
		for name := range created {
			if name.Topic == topic && isDurableChannel(name) {
				channels[name] = true
			}
		}
	}
	add(g.lastCreated)
	for _, d := range g.nsqds {
		add(d.lastCreated)
	}
	return channels
}

func isDurableChannel(name entry) bool {
	return name.Channel != "" && !nsqlookupd.IsEphemeral(name.Channel)
}

// heldUntil returns the time until which a node may hold back a topic of the nsqd, or zero.
func (d *nsqd) heldUntil(n *node, topic string) time.Time {
	g, h := d.group, d.contact(n).holds[topic]
	if h == nil {
		return time.Time{}
	}
	until := h.began.Add(h.limit)
	isDelayed := g.anyFault(h.began.Add(-aftermath), func(f *fault) bool { return f.began.Before(until) })
	if isDelayed || g.doomed || !g.isFormed(h.began) {
		until = h.began.Add(longestHold)
	}
	return slices.MinFunc([]time.Time{until, h.ended}, time.Time.Compare)
}

// mayHold reports whether a node may have held back a topic of the nsqd at the given time or since.
func (d *nsqd) mayHold(n *node, topic string, since time.Time) bool {
	return d.heldUntil(n, topic).After(since)
}

// mayHoldAny is like mayHold for all topics.
func (d *nsqd) mayHoldAny(n *node, since time.Time) bool {
	for topic := range d.contact(n).holds {
		if d.mayHold(n, topic, since) {
			return true
		}
	}
	return false
}

// mayHold is like nsqd.mayHold for all nsqds and nodes.
func (g *group) mayHold(topic string, since time.Time) bool {
	return slices.ContainsFunc(g.nsqds, func(d *nsqd) bool {
		return slices.ContainsFunc(g.nodes, func(n *node) bool { return d.mayHold(n, topic, since) })
	})
}
