package fsm

import "iter"

// ChannelState is a channel with its facts, and with what follows from them for the clients that spread channels.
type ChannelState struct {
	Name
	ChannelFacts
	// IsShared is set for a durable channel that no nsqd of its topic lacks or has dropped. It is then not meant for
	// some hosts only, as far as the registered nsqds show. The topic may have no nsqd.
	IsShared bool
	// IsAbandoned is set if the channel is dropped, and on no nsqd. Not even a new topic is owed it.
	IsAbandoned bool
}

// ChannelStates yields the channels of one topic, or of all topics if name is AllTopics, sorted by topic and name.
func (s *State) ChannelStates(name string) iter.Seq[ChannelState] {
	return func(yield func(ChannelState) bool) {
		for topic, t := range s.topicsNamed(name) {
			nsqds := t.holders.producers()
			for c := range t.channels.all {
				state := ChannelState{Name: Name{topic, c.name}}
				state.ChannelFacts, _ = s.ChannelFacts(state.Name)
				if !IsEphemeral(c.name) {
					state.IsShared = state.Holders == nsqds && !state.IsDropped()
					state.IsAbandoned = c.standingOn(ProducerKey{}, Arrival{}, s.index) == excluded
				}
				if !yield(state) {
					return
				}
			}
		}
	}
}
