package fsm

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
)

// topic is one version of a topic. It is immutable once a State contains it, which makes it safe to
// cache rendered responses in it. The fields that full scans read come first, so that they share a
// cache line.
type topic struct {
	holders    []*holder   // sorted by producer, then serial
	oneHolder  [1]*holder  // inline storage; most topics have one holder
	tombstones []tombstone // sorted by producer; each producer here also has a holder
	name       string
	// registered reports whether the topic exists. Channels can outlive their topic, because
	// nsqlookupd removes an ephemeral topic with its last producer but keeps the channels.
	registered bool
	released   stamp         // see Vacancy
	modified   uint64        // index of the last entry that modified the topic
	channels   []channel     // sorted by name
	oneChannel [1]channel    // inline storage; most topics have one channel
	cache      responseCache // rendered on first use
}

// newTopic returns an empty topic, created by the entry at index.
func newTopic(name string, index uint64) *topic {
	t := &topic{name: name, modified: index}
	t.holders = t.oneHolder[:0]
	t.channels = t.oneChannel[:0]
	return t
}

type responseCache struct {
	lookup   atomic.Pointer[[]byte]
	channels atomic.Pointer[[]byte]
}

// channel is a channel and the number of sessions that hold it.
type channel struct {
	name     string
	holders  int32
	released stamp // see Vacancy
}

// holder records that a session has registered a topic and some of its channels. Like a topic, it
// is immutable once a State contains it.
type holder struct {
	session  *identity
	modified uint64    // index of the entry that created this value
	channels []string  // sorted
	one      [1]string // inline storage for the first channel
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

// tombstone returns the ID of the producer's tombstone, or 0 if there is none.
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

// ownHolder returns the holder at position i, ready to be modified. A holder created at or before
// the index visible may belong to a State, so it is cloned first.
func (t *topic) ownHolder(i int, visible uint64) *holder {
	h := t.holders[i]
	if h.modified <= visible {
		c := newHolder(h.session, t.modified)
		c.channels = append(c.channels, h.channels...)
		h = c
		t.holders[i] = c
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

// identity holds the immutable fields of a session. Identities sort by producer and then by age,
// oldest first, which is the order of listings.
type identity struct {
	key      SessionKey
	serial   uint64 // unique in the registry; increases with each new session
	producer ProducerKey
	info     ProducerInfo
	rendered []byte // info as JSON
}

func (s *identity) compare(o *identity) int {
	if c := s.producer.compare(o.producer); c != 0 {
		return c
	}
	return cmp.Compare(s.serial, o.serial)
}
