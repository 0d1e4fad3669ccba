package backup

import (
	"iter"
	"slices"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// channelFacts holds what a backup says about the durable channels of a durable topic. Each list is sorted.
type channelFacts struct {
	// declared holds the channels whose declaration was in force. A suspended one is restored as a copy.
	declared []string
	// shared and abandoned are described at fsm.ChannelState.
	shared, abandoned []string
}

func factsOf(backup *fsm.State, t topicContents) (f channelFacts) {
	if fsm.IsEphemeral(t.name) {
		return f
	}
	for c := range backup.ChannelStates(t.name) {
		if c.IsInForce() {
			f.declared = append(f.declared, c.Channel)
		}
		if c.IsShared {
			f.shared = append(f.shared, c.Channel)
		}
		if c.IsAbandoned {
			f.abandoned = append(f.abandoned, c.Channel)
		}
	}
	for _, list := range []*[]string{&f.declared, &f.shared} {
		if len(*list) == len(t.channels) { // That is usual, and the restore needs the memory.
			*list = t.channels
		}
	}
	return f
}

// declarationsFor returns the changes that repeat the backup's declarations in a registry that already has its names.
// The backup is older than any deletion or drop that the registry remembers, so those channels stay undeclared.
func declarationsFor(o api.RestoreOptions, state *fsm.State, wanted []topicContents) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		if o.OnlyCopy {
			return
		}
		for _, t := range wanted {
			for _, channel := range t.facts.declared {
				if mayDeclare(state, fsm.Name{Topic: t.name, Channel: channel}) &&
					!yield(fsm.CreateChannel(t.name, channel)) {
					return
				}
			}
		}
	}
}

func mayDeclare(state *fsm.State, name fsm.Name) bool {
	facts, exists := state.ChannelFacts(name)
	wasDeleted := !exists || facts.IsDropped() || state.WasDeleted(name)
	return !wasDeleted && !facts.IsDeclared()
}

// sharedAndMissing returns the value of RestoreReport.Shared, given the topics before the restore. The list can name
// every channel, so it is allocated only once.
func sharedAndMissing(present, wanted []topicContents) []api.RegistryName {
	names := func(yield func(api.RegistryName) bool) {
		for _, t := range wanted {
			before, _ := findTopic(present, t.name)
			for _, channel := range t.facts.shared {
				if !hasChannel(before.channels, channel) && !yield(api.RegistryName{Topic: t.name, Channel: channel}) {
					return
				}
			}
		}
	}
	count := 0
	for range names {
		count++
	}
	return slices.AppendSeq(slices.Grow([]api.RegistryName(nil), count), names)
}

// chosenChannels returns the value of RestoreReport.Channels.
func chosenChannels(o api.RestoreOptions, wanted []topicContents) (names []api.RegistryName) {
	if len(o.Topics) == 0 {
		return nil
	}
	for t := range slices.Chunk(wanted, 1) {
		for c := range additionsTo(nil, t) {
			if c.Channel != "" && !hasChannel(t[0].facts.abandoned, c.Channel) {
				names = append(names, api.RegistryName{Topic: c.Topic, Channel: c.Channel})
			}
		}
	}
	return names
}
