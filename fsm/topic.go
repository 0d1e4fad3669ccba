package fsm

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
)

// topic is one topic in one state. It never changes once a State contains it, because later entries modify a
// clone. So rendered answers can be cached in it. The fields that a listing reads of every topic come first, next
// to each other, for the processor's cache.
type topic struct {
	holders    []*holder   // sorted by producer, then serial
	oneHolder  [1]*holder  // memory for the first holder, because most topics have one holder and one channel
	tombstones []tombstone // sorted by producer; each of these producers has a holder
	name       string
	// registered says whether the topic exists. Channels may outlive it: nsqlookupd forgets an
	// ephemeral topic when its last producer unregisters it, but not the topic's channels.
	registered bool
	released   stamp        // see Vacancy
	modified   uint64       // index of the last entry that modified the topic
	channels   []channel    // sorted by name
	oneChannel [1]channel   // memory for the first channel
	answers    topicAnswers // rendered at the first request
}

// newTopic returns an empty topic, created by the entry at index.
func newTopic(name string, index uint64) *topic {
	t := &topic{name: name, modified: index}
	t.holders, t.channels = t.oneHolder[:0], t.oneChannel[:0]
	return t
}

type topicAnswers struct {
	lookup   atomic.Pointer[[]byte]
	channels atomic.Pointer[[]byte]
}

// channel is a channel and the number of sessions that hold it.
type channel struct {
	name     string
	holders  int32
	released stamp // see Vacancy
}

// holder is a session's registration of a topic and of some of its channels. Like a topic it never changes once
// a State contains it.
type holder struct {
	session  *identity
	modified uint64    // index of the entry that created this value
	channels []string  // sorted
	one      [1]string // memory for the first channel, as in a topic
}

func newHolder(s *identity, index uint64) *holder {
	h := &holder{session: s, modified: index}
	h.channels = h.one[:0]
	return h
}

type tombstone struct {
	producer ProducerKey
	id       uint64
}

// clone returns a copy that the entry at index may modify.
func (t *topic) clone(index uint64) *topic {
	c := newTopic(t.name, index)
	c.registered = t.registered
	c.released = t.released
	c.channels = append(c.channels, t.channels...)
	c.holders = append(c.holders, t.holders...)
	c.tombstones = slices.Clone(t.tombstones)
	return c
}

func (t *topic) findChannel(name string) (int, bool) {
	return slices.BinarySearchFunc(t.channels, name, func(c channel, name string) int {
		return strings.Compare(c.name, name)
	})
}

func (t *topic) hasChannel(name string) bool {
	_, found := t.findChannel(name)
	return found
}

func (t *topic) findHolder(s *identity) (int, bool) {
	return slices.BinarySearchFunc(t.holders, s, func(h *holder, s *identity) int {
		return h.session.compare(s)
	})
}

// holds reports whether any session of the producer has the topic.
func (t *topic) holds(k ProducerKey) bool {
	i, _ := slices.BinarySearchFunc(t.holders, k, func(h *holder, k ProducerKey) int {
		return h.session.producer.compare(k)
	})
	return i < len(t.holders) && t.holders[i].session.producer == k
}

func (t *topic) findTombstone(k ProducerKey) (int, bool) {
	return slices.BinarySearchFunc(t.tombstones, k, func(t tombstone, k ProducerKey) int {
		return t.producer.compare(k)
	})
}

// tombstone returns the id of the producer's tombstone, 0 for none.
func (t *topic) tombstone(k ProducerKey) uint64 {
	if len(t.tombstones) == 0 {
		return 0
	}
	if i, found := t.findTombstone(k); found {
		return t.tombstones[i].id
	}
	return 0
}

func (h *holder) has(channel string) bool {
	_, found := slices.BinarySearch(h.channels, channel)
	return found
}

// ownHolder returns the holder at i for modification. It clones the holder if a State may contain it, which is so
// for holders created up to the index visible.
func (t *topic) ownHolder(i int, visible uint64) *holder {
	h := t.holders[i]
	if h.modified <= visible {
		c := newHolder(h.session, t.modified)
		c.channels = append(c.channels, h.channels...)
		h, t.holders[i] = c, c
	}
	return h
}

// add adds a channel that the holder does not have.
func (h *holder) add(channel string) {
	i, _ := slices.BinarySearch(h.channels, channel)
	h.channels = slices.Insert(h.channels, i, channel)
}

// drop removes a channel from the holder.
func (h *holder) drop(channel string) {
	if i, found := slices.BinarySearch(h.channels, channel); found {
		h.channels = slices.Delete(h.channels, i, i+1)
	}
}

// identity holds the fields of a session that never change. Identities are ordered as in listings: by producer,
// then the oldest session first.
type identity struct {
	key      SessionKey
	serial   uint64 // grows with each session that is opened; unique in the registry
	producer ProducerKey
	info     ProducerInfo
	rendered []byte // info as listings show it
}

func (s *identity) compare(o *identity) int {
	if c := s.producer.compare(o.producer); c != 0 {
		return c
	}
	return cmp.Compare(s.serial, o.serial)
}
