package views

import (
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// StateOf describes a channel to clients.
func StateOf(c fsm.ChannelState) api.ChannelState {
	state := api.ChannelState{
		RegistryName:  api.RegistryName(c.Name),
		Declaration:   api.Undeclared,
		Nsqds:         c.Holders,
		DroppedBy:     []string{},
		DroppedByMore: c.DroppedByMore,
		Shared:        c.IsShared,
		Abandoned:     c.IsAbandoned,
	}
	if c.IsInForce() {
		state.Declaration = api.Declared
	} else if c.IsDeclared() {
		state.Declaration = api.Suspended
	}
	for _, nsqd := range c.DroppedBy {
		state.DroppedBy = append(state.DroppedBy, nsqd.String())
	}
	return state
}

// channel describes a channel that exists.
func (b *builder) channel(name fsm.Name) Channel {
	facts, _ := b.State.ChannelFacts(name)
	state := StateOf(fsm.ChannelState{Name: name, ChannelFacts: facts})
	return Channel{
		Topic:         name.Topic,
		Name:          name.Channel,
		Nsqds:         state.Nsqds,
		Declaration:   state.Declaration,
		DroppedBy:     state.DroppedBy,
		DroppedByMore: state.DroppedByMore,
	}
}

// channelsOf returns the channels of the requested topic, followed by its deleted channels.
func (b *builder) channelsOf(held fsm.TopicDetail) []Channel {
	var channels []Channel
	for _, name := range held.Channels {
		channels = append(channels, b.channel(fsm.Name{Topic: b.topic, Channel: name}))
	}
	return append(channels, b.deletedChannels(func(e *Event) bool { return e.Topic == b.topic })...)
}

// findChannels returns the existing channels that match the search. It implements the finder type.
func (b *builder) findChannels(skip, limit int) ([]Channel, int) {
	rows, found := b.State.FindChannels(fsm.Search{Text: b.text, Skip: skip, Limit: limit, Visible: b.Visible})
	channels := make([]Channel, len(rows))
	for i, row := range rows {
		channels[i] = b.channel(fsm.Name{Topic: row.Topic, Channel: row.Channel})
	}
	return channels, found
}

func (b *builder) matchingDeletedChannels() []Channel {
	return b.deletedChannels(func(e *Event) bool { return b.matches(e.Channel) })
}

// deletedChannels returns the channels that appear in a matching event and have been deleted. A
// channel may have been deleted on its own or together with its topic.
func (b *builder) deletedChannels(match func(*Event) bool) []Channel {
	var channels []Channel
	seen := make(map[subject]bool)
	// nextDeletions holds each topic's first deletion after the event being visited. Because events
	// are visited newest first, that is simply the last deletion seen.
	nextDeletions := make(deletions)
	for _, e := range b.past().events {
		if e.Kind == history.TopicDeleted {
			nextDeletions[e.Topic] = e
		}
		channel := subject{topic: e.Topic, channel: e.Channel}
		if e.Channel == "" || !match(e) || seen[channel] {
			continue
		}
		seen[channel] = true
		deleted := nextDeletions.latestFor(e.Topic)
		if e.Kind == history.ChannelDeleted {
			deleted = e
		}
		if _, exists, _ := b.State.Size(e.Topic, e.Channel); !exists && deleted != nil {
			channels = append(channels, Channel{Topic: e.Topic, Name: e.Channel, Deleted: deleted})
		}
	}
	return channels
}
