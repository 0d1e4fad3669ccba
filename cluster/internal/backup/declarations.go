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

func factsOf(backup *fsm.State, topic string) (f channelFacts) {
	if fsm.IsEphemeral(topic) {
		return f
	}
	for c := range backup.ChannelStates(topic) {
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

// sharedAndMissing returns the value of RestoreReport.Shared, given the registry before the restore.
func sharedAndMissing(state *fsm.State, wanted []topicContents) (names []api.RegistryName) {
	for _, t := range wanted {
		for _, channel := range t.facts.shared {
			if _, exists := state.ChannelFacts(fsm.Name{Topic: t.name, Channel: channel}); !exists {
				names = append(names, api.RegistryName{Topic: t.name, Channel: channel})
			}
		}
	}
	return names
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
