package fsm

import "iter"

// missingChannels yields, in name order, the channels that some nsqd of the topic lacks. Ephemeral
// channels are skipped, because an nsqd keeps one only for a connected consumer. Even an orphaned
// or inactive session counts as having registered a name.
func (t *topic) missingChannels(yield func(*channel) bool) {
	// Whoever holds a channel holds its topic, so it is enough to compare the counts.
	nsqds := len(t.holders.sortedHolders())
	for c := range t.channels.all {
		if len(c.holders.sortedHolders()) < nsqds && !IsEphemeral(c.name) && !yield(c) {
			return
		}
	}
}

// Gap describes a topic on one nsqd that lacks some of the topic's registered channels. Those
// channels receive none of that nsqd's messages.
type Gap struct {
	Topic string
	Nsqd  ProducerInfo
	// Missing is sorted, and never empty.
	Missing []string
	// HasChannel reports whether the nsqd has any channel of the topic, even an ephemeral one. If
	// it has none, the topic keeps its messages for the first channel.
	HasChannel bool
	// Listed reports whether /lookup returns the nsqd for the topic.
	Listed bool
}

// Gaps yields the gaps of one topic, or of all topics if name is AllTopics, sorted by topic and nsqd.
func (s *State) Gaps(name string) iter.Seq[Gap] {
	return func(yield func(Gap) bool) {
		if name == AllTopics {
			s.topics.Scan(func(_ string, t *topic) bool { return s.gapsOf(t, yield) })
		} else if t, found := s.topics.Get(name); found {
			s.gapsOf(t, yield)
		}
	}
}

// gapsOf yields the gaps of a topic, and returns false as soon as yield does.
func (s *State) gapsOf(t *topic, yield func(Gap) bool) bool {
	var channels []*channel
	for c := range t.missingChannels {
		channels = append(channels, c)
	}
	if len(channels) == 0 {
		return true
	}
	for k := range t.holders.byProducer() {
		var missing []string
		for _, c := range channels {
			if !c.holders.hasProducer(k) {
				missing = append(missing, c.name)
			}
		}
		if len(missing) == 0 {
			continue
		}
		p := s.producer(k)
		held := t.registrationOf(p)
		if !yield(Gap{t.name, p.primary().info, missing, len(held.Channels) > 0, held.Listed}) {
			return false
		}
	}
	return true
}

// UnheldChannels calls yield, in name order, for every channel that is missing on all nsqds of its
// topic. Such a channel was either deleted on the nsqds, or created in the registry after the nsqds
// had created the topic. Any nsqd that creates the topic from now on also creates the channel.
// UnheldChannels scans all topics.
func (s *State) UnheldChannels(yield func(Name) bool) {
	for name, t := range s.topics.Scan {
		for c := range t.missingChannels {
			if c.holders.empty() && !yield(Name{name, c.name}) {
				return
			}
		}
	}
}
