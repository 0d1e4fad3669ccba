package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// The registry stores two facts with each durable channel: whether a client has declared it, and which nsqds have
// dropped it. The fingerprint does not cover them, and they change no listing and no modified index. Format 0 has
// none, because its snapshots could not store them.

// Intent says what a client means by creating a channel. It travels as a suffix of the requester's caller. A creation
// without one declares nothing.
type Intent string

const (
	// Copy repeats a name from a backup or from another registry. It changes no existing channel.
	Copy Intent = history.CopySuffix
	// Declare declares the channel, and clears its drops.
	Declare Intent = history.DeclareSuffix
	// DeclareIfNew declares the channel unless the registry has it, or remembers deleting it. Scripts that post an
	// old list of channels again must not spread them.
	DeclareIfNew Intent = history.DeclareIfNewSuffix
)

// With returns the requester with the given intent in place of any other.
func (by Requester) With(intent Intent) Requester {
	caller := strings.TrimSuffix(by.Caller, string(by.Intent()))
	by.Caller = caller[:min(len(caller), maxID-len(intent))] + string(intent)
	return by
}

// Intent returns the argument of With, or "".
func (by Requester) Intent() Intent {
	_, suffix := history.CutIntent(by.Caller)
	return Intent(suffix)
}

// maxDrops is the number of nsqds that a channel's drops can name.
const maxDrops = 8

// drops holds the nsqds that have deleted a channel. It is immutable and never empty. A nil *drops is valid.
type drops struct {
	// nsqds is in the order of the deletions.
	nsqds []ProducerKey
	// hasMore is set if further nsqds have dropped the channel. Only a declaration clears it.
	hasMore bool
}

func (d *drops) has(k ProducerKey) bool { return d != nil && slices.Contains(d.nsqds, k) }

// with returns the drops that also include an nsqd. It returns d itself if that changes nothing.
func (d *drops) with(k ProducerKey) *drops {
	before := cmp.Or(d, new(drops))
	switch {
	case before.hasMore || before.has(k):
		return d
	case len(before.nsqds) == maxDrops || len(k.Address) > maxID:
		return &drops{before.nsqds, true}
	}
	return &drops{nsqds: append(slices.Clip(before.nsqds), k)}
}

// without returns the drops that no longer name an nsqd, which d must have.
func (d *drops) without(k ProducerKey) *drops {
	rest := slices.DeleteFunc(slices.Clone(d.nsqds), func(other ProducerKey) bool { return other == k })
	if len(rest) == 0 && !d.hasMore {
		return nil
	}
	return &drops{rest, d.hasMore}
}

// isInForce reports whether the channel is declared, and no drop suspends that.
func (c *channel) isInForce() bool { return c.declaredMillis != 0 && c.drops == nil }

// createChannel applies a CreateChannel.
func (r *Registry) createChannel(c *Change) {
	name, t := Name{c.Topic, c.Channel}, r.createTopic(c.Topic)
	isNew := !t.channels.has(c.Channel) && !r.deletedNames.has(name)
	t = r.addChannel(t, c.Channel)
	r.spare(name, c.By != Requester{})
	intent := c.By.Intent()
	if declares := intent == Declare || (intent == DeclareIfNew && isNew); !declares || IsEphemeral(c.Channel) {
		return
	}
	r.deletedNames.remove(name)
	ch := r.editFacts(t.name, c.Channel)
	if ch.declaredMillis == 0 {
		r.declarations++
	}
	ch.declaredMillis, ch.drops = max(r.notes.millis, 1), nil
}

// noteDrop records a session's UNREGISTER of a channel, before it is applied. The session need not have registered the
// channel, because an nsqd that finds its connection broken sends the UNREGISTER on the next one.
//
// An nsqd that deletes a topic unregisters the topic and its channels in any order. So there is no drop once the topic
// has gone, and clearDrops removes those that came before.
func (r *Registry) noteDrop(s *liveSession, t *topic, name string) {
	c := t.channels.get(name)
	if c == nil || r.format == 0 || IsEphemeral(name) || !t.holders.has(s.identity) {
		return
	}
	if next := c.drops.with(s.producer); next != c.drops {
		r.editFacts(t.name, name).drops = next
	}
}

// clearDrop removes an nsqd from the drops of a channel.
func (r *Registry) clearDrop(k ProducerKey, topicName string, c *channel) {
	if c.drops.has(k) {
		r.editFacts(topicName, c.name).drops = c.drops.without(k)
	}
}

// clearDrops removes an nsqd from the drops of all channels of a topic.
func (r *Registry) clearDrops(k ProducerKey, t *topic) {
	var dropped []*channel
	for c := range t.channels.all {
		if c.drops.has(k) {
			dropped = append(dropped, c)
		}
	}
	for _, c := range dropped {
		r.clearDrop(k, t.name, c)
	}
}

// editFacts returns a channel whose declaration and drops the current entry may change. It may replace the topic with
// a clone. Unlike mutableTopic, it leaves the modified index alone, which must be the same on all replicas.
func (r *Registry) editFacts(topicName, name string) *channel {
	t := r.topics.byName[topicName]
	if t.modifiedIndex != r.index {
		r.factsModified = r.index
	}
	if t.modifiedIndex <= r.publishedIndex {
		t = t.clone(t.modifiedIndex)
		r.topics.put(t)
	}
	return t.channels.edit(name)
}

// ChannelFacts is what the registry knows about the purpose of a channel.
type ChannelFacts struct {
	// DeclaredMillis is the Unix time of the last declaration, or 0 if the channel is not declared.
	DeclaredMillis int64
	// DroppedBy holds up to eight nsqds that have deleted the channel, but not its topic. The caller must not modify
	// the slice.
	DroppedBy []ProducerKey
	// DroppedByMore is set if further nsqds have done so since the last declaration.
	DroppedByMore bool
	// Holders is the number of nsqds that have registered the channel.
	Holders int
}

// IsDeclared reports whether a client has asked for the channel on every nsqd of its topic.
func (f ChannelFacts) IsDeclared() bool { return f.DeclaredMillis != 0 }

// IsDropped reports whether an nsqd has deleted the channel. That suspends its declaration.
func (f ChannelFacts) IsDropped() bool { return len(f.DroppedBy) > 0 || f.DroppedByMore }

// IsInForce reports whether the channel is declared and not dropped, so that every nsqd of its topic is owed it.
func (f ChannelFacts) IsInForce() bool { return f.IsDeclared() && !f.IsDropped() }

// ChannelFacts returns the facts of a channel, or false if the registry does not have it.
func (s *State) ChannelFacts(name Name) (ChannelFacts, bool) {
	t, _ := s.topics.Get(name.Topic)
	if t == nil || !t.channels.has(name.Channel) {
		return ChannelFacts{}, false
	}
	c := t.channels.get(name.Channel)
	facts := ChannelFacts{DeclaredMillis: c.declaredMillis, Holders: c.holders.producers()}
	if c.drops != nil {
		facts.DroppedBy, facts.DroppedByMore = c.drops.nsqds, c.drops.hasMore
	}
	return facts, true
}

// Declarations returns the number of declared channels, including those that a drop has suspended.
func (h *Head) Declarations() int { return h.declarations }

// FactsModified returns the index of the last entry that changed a declaration or a drop without modifying the topic.
// State.ChangedSince does not report such a change.
func (h *Head) FactsModified() uint64 { return h.factsModified }

// SuspendedChannels yields, in name order, the declared channels that an nsqd has dropped. It scans all topics.
func (s *State) SuspendedChannels(yield func(Name) bool) {
	if s.declarations == 0 {
		return
	}
	for name, t := range s.topics.Scan {
		for c := range t.channels.all {
			if c.declaredMillis != 0 && c.drops != nil && !yield(Name{name, c.name}) {
				return
			}
		}
	}
}
