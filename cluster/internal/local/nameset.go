package local

import (
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// nameSet is the set of topics and channels that one session has registered. The zero value is
// empty.
//
// A replica holds one set for each connected nsqd. If they were stored as maps of slices, these
// sets would be among the largest items on the heap. A nameSet is therefore a hash table whose
// buckets pack the names into byte slices, which the garbage collector does not have to scan.
type nameSet struct {
	// buckets is indexed by the hash of a topic's name. The number of buckets is zero or a power of
	// two.
	buckets  []bucket
	topics   int
	channels int
	// overflow holds, by topic, the channels that did not fit into maxTopicBytes.
	overflow map[string]map[string]struct{}
}

var hashSeed = maphash.MakeSeed()

// maxTopicBytes bounds the records of one topic in its bucket, because each operation scans them.
const maxTopicBytes = 1024

// topicsPerBucket is the average number of topics per bucket at which the table doubles in size.
const topicsPerBucket = 8

// bucket is a sequence of records. A record is a length byte followed by a name, and topicFlag in
// the length byte marks a topic. The records of a topic's channels directly follow the record of
// the topic.
type bucket []byte

// topicFlag marks a topic in a record's length byte. No length sets this bit, because
// fsm.MaxNameLength is 64.
const topicFlag = 0x80

// record returns the record at an offset, and the offset of the next one.
func (b bucket) record(at int) (name []byte, isTopic bool, next int) {
	next = at + 1 + int(b[at]&^topicFlag)
	return b[at+1 : next], b[at]&topicFlag != 0, next
}

// findTopic returns the offset of a topic's record. If there is no such record, it returns len(b)
// and false.
func (b bucket) findTopic(topic string) (int, bool) {
	for at := 0; at < len(b); {
		name, isTopic, next := b.record(at)
		if isTopic && string(name) == topic {
			return at, true
		}
		at = next
	}
	return len(b), false
}

// findChannel returns the offset of a channel's record within the topic at topicAt. If there is
// none, it returns the offset at which the topic's records end, and false.
func (b bucket) findChannel(topicAt int, channel string) (int, bool) {
	_, _, at := b.record(topicAt)
	for at < len(b) {
		name, isTopic, next := b.record(at)
		if isTopic {
			break
		}
		if string(name) == channel {
			return at, true
		}
		at = next
	}
	return at, false
}

// channelsOf returns the channels of the topic at topicAt in a bucket, and the offset at which their
// records end.
func (s *nameSet) channelsOf(b bucket, topicAt int) (channels []string, end int) {
	topic, _, end := b.record(topicAt)
	channels = slices.Collect(maps.Keys(s.overflow[string(topic)]))
	for end < len(b) && b[end]&topicFlag == 0 {
		var name []byte
		name, _, end = b.record(end)
		channels = append(channels, string(name))
	}
	return channels, end
}

func (b *bucket) insert(at int, flag byte, name string) {
	end := at + 1 + len(name)
	*b = append(*b, make([]byte, end-at)...)
	copy((*b)[end:], (*b)[at:])
	(*b)[at] = flag | byte(len(name))
	copy((*b)[at+1:], name)
}

// len returns the number of topics plus the number of channels.
func (s *nameSet) len() int { return s.topics + s.channels }

// bucketOf returns the bucket for a topic, allocating the table on first use.
func (s *nameSet) bucketOf(topic string) *bucket {
	if len(s.buckets) == 0 {
		s.buckets = make([]bucket, 1)
	}
	return &s.buckets[maphash.String(hashSeed, topic)&uint64(len(s.buckets)-1)]
}

// has reports whether the set contains a topic, and whether it contains that topic's channel.
func (s *nameSet) has(topic, channel string) (hasTopic, hasChannel bool) {
	b := *s.bucketOf(topic)
	at, hasTopic := b.findTopic(topic)
	if hasTopic {
		_, hasChannel = b.findChannel(at, channel)
	}
	if hasTopic && !hasChannel {
		_, hasChannel = s.overflow[topic][channel]
	}
	return hasTopic, hasChannel
}

// contains reports whether the set contains a name.
func (s *nameSet) contains(n name) bool {
	hasTopic, hasChannel := s.has(n.topic, n.channel)
	return hasTopic && (hasChannel || n.channel == "")
}

// clone returns an independent copy.
func (s *nameSet) clone() nameSet {
	c := *s
	c.buckets = make([]bucket, len(s.buckets))
	for i, b := range s.buckets {
		c.buckets[i] = slices.Clone(b)
	}
	c.overflow = maps.Clone(s.overflow)
	for topic, channels := range c.overflow {
		c.overflow[topic] = maps.Clone(channels)
	}
	return c
}

// add adds a topic. If channel is not empty, it adds that channel too. Neither name may be longer
// than fsm.MaxNameLength.
func (s *nameSet) add(topic, channel string) {
	b := s.bucketOf(topic)
	at, found := b.findTopic(topic)
	if !found {
		b.insert(at, topicFlag, topic)
		s.topics++
	}
	if end, found := b.findChannel(at, channel); !found && channel != "" {
		if end-at < maxTopicBytes && len(s.overflow[topic]) == 0 {
			b.insert(end, 0, channel)
			s.channels++
		} else {
			s.addOverflow(topic, channel)
		}
	}
	if s.topics > topicsPerBucket*len(s.buckets) {
		s.grow()
	}
}

func (s *nameSet) addOverflow(topic, channel string) {
	if _, found := s.overflow[topic][channel]; found {
		return
	}
	if s.overflow == nil {
		s.overflow = make(map[string]map[string]struct{})
	}
	if s.overflow[topic] == nil {
		s.overflow[strings.Clone(topic)] = make(map[string]struct{})
	}
	s.overflow[topic][strings.Clone(channel)] = struct{}{}
	s.channels++
}

// grow doubles the number of buckets.
func (s *nameSet) grow() {
	old := s.buckets
	s.buckets = make([]bucket, 2*len(old))
	for _, b := range old {
		for at := 0; at < len(b); {
			topic, _, _ := b.record(at)
			end, _ := b.findChannel(at, "")
			to := &s.buckets[maphash.Bytes(hashSeed, topic)&uint64(len(s.buckets)-1)]
			if *to == nil {
				// Each old bucket splits into two. Give both the capacity of the old one, because
				// each grows to about that size before the table doubles again.
				*to = make(bucket, 0, len(b))
			}
			*to = append(*to, b[at:end]...)
			at = end
		}
	}
}

// remove removes a channel. If channel is empty, it removes the topic with all its channels.
func (s *nameSet) remove(topic, channel string) {
	b := s.bucketOf(topic)
	at, found := b.findTopic(topic)
	if !found {
		return
	}
	if channel == "" {
		channels, end := s.channelsOf(*b, at)
		*b = slices.Delete(*b, at, end)
		delete(s.overflow, topic)
		s.topics--
		s.channels -= len(channels)
	} else if at, found := b.findChannel(at, channel); found {
		*b = slices.Delete(*b, at, at+1+len(channel))
		s.channels--
	} else if _, found := s.overflow[topic][channel]; found {
		delete(s.overflow[topic], channel)
		s.channels--
	}
}

// all yields each topic with its sorted channels. The topics come in no particular order. The loop
// body may add names that are already in the set, but must not make any other change to the set.
func (s *nameSet) all() iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		for _, b := range s.buckets {
			for at := 0; at < len(b); {
				topic, _, _ := b.record(at)
				channels, end := s.channelsOf(b, at)
				slices.Sort(channels)
				if !yield(string(topic), channels) {
					return
				}
				at = end
			}
		}
	}
}

// topicNames is like all, but skips the channels.
func (s *nameSet) topicNames(yield func(string) bool) {
	for _, b := range s.buckets {
		for at := 0; at < len(b); {
			name, isTopic, next := b.record(at)
			if isTopic && !yield(string(name)) {
				return
			}
			at = next
		}
	}
}

// coveredBy yields the names in the set that a deletion removes.
func (s *nameSet) coveredBy(d fsm.Deletion) iter.Seq[name] {
	return func(yield func(name) bool) {
		yieldTopic := func(topic string, channels []string) bool {
			return yield(name{topic, ""}) &&
				!slices.ContainsFunc(channels, func(channel string) bool { return !yield(name{topic, channel}) })
		}
		switch n := (name{d.Topic, d.Channel}); {
		case d.Topic == fsm.AllTopics:
			s.all()(yieldTopic)
		case !s.contains(n):
		case d.Channel != "":
			yield(n)
		default:
			b := *s.bucketOf(d.Topic)
			at, _ := b.findTopic(d.Topic)
			channels, _ := s.channelsOf(b, at)
			yieldTopic(d.Topic, channels)
		}
	}
}
