package fsm

import (
	"cmp"

	"github.com/tidwall/btree"
)

// An nsqd that has missed a channel's deletion registers the channel again when it reconnects, and every new topic
// then gets it. The registry remembers that such a channel has returned, until a client declares it or a consumer is
// seen to subscribe. A subscription shows only where it creates the channel. The fingerprint does not cover this fact.

// returnedChannel is a deleted channel that a reconnecting nsqd has brought back.
type returnedChannel struct {
	Name
	// fetchedFrom is the lowest serial of a session that has registered the topic since. Its nsqd may have fetched
	// the channel, whereas an older session can have got it only from a consumer or an operator.
	fetchedFrom uint64
}

func newReturnedChannels() *btree.BTreeG[returnedChannel] {
	return btree.NewBTreeGOptions(func(a, b returnedChannel) bool {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Channel, b.Channel)) < 0
	}, btree.Options{NoLocks: true})
}

// mayBeOutdated reports whether a session may be registering what its nsqd had before the last deletion.
func (d deletedNames) mayBeOutdated(s *session) bool { return !s.settled && s.serial > d.lastSerial }

// noteTopic records that a session has got a topic.
func (d deletedNames) noteTopic(s *session, topic string) {
	var changed []returnedChannel
	d.returned.Ascend(returnedChannel{Name: Name{Topic: topic}}, func(c returnedChannel) bool {
		if c.Topic == topic && s.serial < c.fetchedFrom {
			changed = append(changed, returnedChannel{c.Name, s.serial})
		}
		return c.Topic == topic
	})
	for _, c := range changed {
		d.returned.Set(c)
	}
}

// noteChannel records that a session has got a channel. isNew is set if the registry lacked the channel.
func (d deletedNames) noteChannel(s *session, n Name, isNew bool) {
	if d.mayBeOutdated(s) {
		if isNew && d.has(n) {
			d.returned.Set(returnedChannel{n, s.serial})
		}
	} else if c, found := d.returned.Get(returnedChannel{Name: n}); found && s.serial < c.fetchedFrom {
		d.returned.Delete(c)
	}
}

// ReturnedChannels yields, in name order, the deleted channels that a reconnecting nsqd has brought back, each with
// the nsqds that have it now. It omits those that no nsqd has, or that have been declared or subscribed to since.
func (s *State) ReturnedChannels(yield func(Name, []ProducerKey) bool) {
	for c := range s.deletedNames.returned.Scan {
		t, _ := s.topics.Get(c.Topic)
		var nsqds []ProducerKey
		for k := range t.channels.get(c.Channel).holders.byProducer() {
			nsqds = append(nsqds, k)
		}
		if nsqds != nil && !yield(c.Name, nsqds) {
			return
		}
	}
}
