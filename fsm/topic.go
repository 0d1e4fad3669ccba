package fsm

import (
	"slices"
	"sync/atomic"
)

// topic is one version of a topic. A version is immutable once a State contains it, so rendered
// responses can safely be cached in the struct. The fields that full scans read come first, so that
// they share a cache line.
type topic struct {
	holders holderSet
	// tombstones is sorted by producer. Only a producer that has registered the topic can have one.
	tombstones []tombstone
	name       string
	// isRegistered reports whether the topic exists. Channels can outlive their topic, because
	// nsqlookupd removes an ephemeral topic with its last producer but keeps the channels.
	isRegistered bool
	released     stamp
	// modifiedIndex is the index of the last entry that modified the topic.
	modifiedIndex uint64
	channels      channelSet
	// oneChannel is inline storage for channels, because most topics have a single channel.
	oneChannel [1]channel
	// cache is rendered on first use.
	cache responseCache
}

// newTopic returns an empty topic, created by the entry at index.
func newTopic(name string, index uint64) *topic {
	t := &topic{name: name, modifiedIndex: index}
	t.channels.few = t.oneChannel[:0]
	return t
}

type responseCache struct {
	lookup atomic.Pointer[LookupBody]
	// rare is allocated on first use. One more word would move a topic to Go's next size class.
	rare atomic.Pointer[rareResponses]
}

type rareResponses struct {
	channels atomic.Pointer[[]byte]
	listed   atomic.Pointer[listedProducers]
}

func (c *responseCache) rareResponses() *rareResponses {
	if c.rare.Load() == nil {
		c.rare.CompareAndSwap(nil, new(rareResponses))
	}
	return c.rare.Load()
}

type tombstone struct {
	producer ProducerKey
	id       uint64
}

// clone returns a copy that the entry at index may modify.
func (t *topic) clone(index uint64) *topic {
	c := newTopic(t.name, index)
	c.isRegistered = t.isRegistered
	c.released = t.released
	c.channels.copyFrom(&t.channels)
	c.holders = t.holders
	c.tombstones = slices.Clone(t.tombstones)
	return c
}

func (t *topic) findTombstone(k ProducerKey) (int, bool) {
	return slices.BinarySearchFunc(t.tombstones, k, func(t tombstone, k ProducerKey) int {
		return t.producer.compare(k)
	})
}

// tombstone returns the ID of the producer's tombstone, or 0 if there is none.
func (t *topic) tombstone(k ProducerKey) uint64 {
	if i, found := t.findTombstone(k); found {
		return t.tombstones[i].id
	}
	return 0
}
