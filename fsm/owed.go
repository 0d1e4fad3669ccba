package fsm

import (
	"iter"
	"slices"
)

// This file alone decides whether a channel is wanted on an nsqd.

// standing says how far a channel is wanted on an nsqd of its topic.
type standing int

const (
	// excluded channels are ephemeral, or are dropped in a way that concerns the nsqd.
	excluded standing = iota
	// unclaimed channels may belong on other hosts only.
	unclaimed
	// owedIfNew channels are owed if the nsqd itself shows that the topic is new.
	owedIfNew
	// owed channels are declared, or the nsqd's own fetch would have given them to it.
	owed
)

// standingOn returns the standing of the channel on an nsqd, in the registry at an index.
func (c *channel) standingOn(k ProducerKey, arrival Arrival, index uint64) standing {
	isRetired := c.drops != nil && c.holders.empty()
	switch {
	case IsEphemeral(c.name) || isRetired || c.drops.has(k):
		return excluded
	case c.isInForce() || c.existedAt(arrival.LackedAt, index):
		return owed
	case c.existedAt(arrival.SeenAt, index):
		return owedIfNew
	}
	return unclaimed
}

// existedAt reports whether the channel has existed without interruption from one index until another. Nothing existed
// at index 0.
func (c *channel) existedAt(then, now uint64) bool {
	age := stamp(now) - c.created // The stamps may have wrapped.
	return then > 0 && uint64(age) >= now-min(then, now)
}

// Debt sorts the durable channels that an nsqd lacks in one topic. It omits those that the nsqd has dropped, and those
// that are dropped and on no nsqd. Each list is in name order.
type Debt struct {
	// Owed holds the channels that the nsqd should have.
	Owed []string
	// IfNew holds those that it should have if the nsqd itself shows that the topic is new. See Arrival.
	IfNew []string
	// Unclaimed holds the rest, which may belong on other hosts only.
	Unclaimed []string
	// DeclaredMillis is the Unix time of the newest declaration in Owed, or 0.
	DeclaredMillis int64
}

// Blockers returns the channels that keep a topic without any channel from getting those that it is owed. The first
// channels take the topic's backlog, so the consumer of one that is left out would lose it.
func (d Debt) Blockers() []string {
	return slices.Sorted(slices.Values(slices.Concat(d.IfNew, d.Unclaimed)))
}

// Debt returns what an nsqd lacks in a topic, whether or not it has registered the topic yet. arrival is zero unless
// the topic may be new there. has reports whether the nsqd has a channel. If has is nil, the registry decides.
func (s *State) Debt(k ProducerKey, topic string, arrival Arrival, has func(channel string) bool) (d Debt) {
	t, _ := s.topics.Get(topic)
	if t == nil {
		return d
	}
	for c := range t.channels.all {
		wanted := c.standingOn(k, arrival, s.index)
		switch {
		case wanted == excluded:
		case has == nil && c.holders.hasProducer(k):
		case has != nil && has(c.name):
		case wanted == owed:
			d.Owed, d.DeclaredMillis = append(d.Owed, c.name), max(d.DeclaredMillis, c.declaredMillis)
		case wanted == owedIfNew:
			d.IfNew = append(d.IfNew, c.name)
		default:
			d.Unclaimed = append(d.Unclaimed, c.name)
		}
	}
	return d
}

// IsDeleted reports whether someone has deleted a channel, on an nsqd or in the registry, and nobody has declared it
// since. An nsqd that missed the deletion may have registered it again.
func (s *State) IsDeleted(name Name) bool {
	facts, _ := s.ChannelFacts(name)
	return facts.IsDropped() || s.WasDeleted(name)
}

// CommonChannels returns the channels of a topic that several nsqds have, and that nobody has deleted. They are not
// owed for that reason, but an nsqd without any channel of the topic probably should have them. A topic's only channel
// is omitted, because its consumer finds that nsqd at the next poll, and takes nothing from another.
func (s *State) CommonChannels(topic string) (common []string) {
	competing := 0
	for _, channel := range s.ChannelNames(topic) {
		name := Name{Topic: topic, Channel: channel}
		if IsEphemeral(channel) || s.IsDeleted(name) {
			continue
		}
		competing++
		if facts, _ := s.ChannelFacts(name); facts.Holders > 1 {
			common = append(common, channel)
		}
	}
	if competing < 2 {
		return nil
	}
	return common
}

// OwedTo returns the channels with which to finish the repair of a pause: those that were registered at the time or
// have been declared since. It includes those that the nsqd has.
func (s *State) OwedTo(p Pause) []string {
	return s.Debt(p.Nsqd, p.Topic, p.Arrival(), func(string) bool { return false }).Owed
}

// MayBeOwed yields each topic with each of its nsqds that may be owed a declared channel, in order. An nsqd is included
// if any of its sessions lacks the channel, because the others may belong to a process that has died. name is a topic
// or AllTopics.
func (s *State) MayBeOwed(name string) iter.Seq2[string, ProducerKey] {
	return func(yield func(string, ProducerKey) bool) {
		if s.declarations == 0 {
			return
		}
		for name, t := range s.topicsNamed(name) {
			for k := range t.lackingDeclared {
				if !yield(name, k) {
					return
				}
			}
		}
	}
}

// lackingDeclared yields the nsqds with a session that has the topic, but lacks a declared channel without drops.
func (t *topic) lackingDeclared(yield func(ProducerKey) bool) {
	var incomplete []*channel
	for c := range t.channels.all {
		if c.isInForce() && !slices.Equal(c.holders.sortedHolders(), t.holders.sortedHolders()) {
			incomplete = append(incomplete, c)
		}
	}
	if incomplete == nil {
		return
	}
	lacksOne := func(h holder) bool {
		return slices.ContainsFunc(incomplete, func(c *channel) bool {
			_, held := c.holders.find(h.cohort)
			return held != h.sessions
		})
	}
	for k, holders := range t.holders.byProducer() {
		if slices.ContainsFunc(holders, lacksOne) && !yield(k) {
			return
		}
	}
}
