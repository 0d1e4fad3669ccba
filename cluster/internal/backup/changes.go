package backup

import (
	"iter"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// topicContents is the part of a topic that a restore reproduces.
type topicContents struct {
	name string
	// exists is false for an ephemeral topic that is gone but still has a channel.
	exists bool
	// channels is sorted.
	channels []string
	// facts is set only for the topics of a backup.
	facts channelFacts
}

// contentsOf returns the topics of a state, sorted by name.
func contentsOf(s *fsm.State) []topicContents {
	all := make([]topicContents, 0, s.Counts().Topics)
	s.Contents(func(topic string, exists bool, channels []string) bool {
		all = append(all, topicContents{name: topic, exists: exists, channels: channels})
		return true
	})
	return all
}

// chosenTopics returns the names of the topics to restore, or nil if the whole backup is restored.
func chosenTopics(o api.RestoreOptions, wanted []topicContents) (names []string) {
	if len(o.Topics) > 0 {
		for _, t := range wanted {
			names = append(names, t.name)
		}
	}
	return names
}

// changesFor returns the changes of a restore, except its declarations.
func changesFor(o api.RestoreOptions, present, wanted []topicContents) iter.Seq[fsm.Change] {
	if len(o.Topics) == 0 {
		return changesTo(present, wanted)
	}
	return additionsTo(present, wanted)
}

// additionsTo returns the changes that create what the first list of topics lacks of the second.
// The first list must be sorted by name.
func additionsTo(present, wanted []topicContents) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for _, w := range wanted {
			p, _ := findTopic(present, w.name)
			if !yieldMissing(w, p, yield) {
				return
			}
		}
	}
}

// changesTo returns the changes that turn the first list of topics into the second. Both lists must
// be sorted by name.
func changesTo(present, wanted []topicContents) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for c := range additionsTo(present, wanted) {
			if !yield(c) {
				return
			}
		}
		for _, p := range present {
			w, found := findTopic(wanted, p.name)
			if !yieldSurplus(p, w, found, yield) {
				return
			}
		}
	}
}

func findTopic(in []topicContents, name string) (t topicContents, found bool) {
	i, found := slices.BinarySearchFunc(in, name, func(t topicContents, name string) int {
		return strings.Compare(t.name, name)
	})
	if !found {
		return topicContents{}, false
	}
	return in[i], true
}

// yieldMissing yields the changes that create a missing topic and its missing channels. It stops
// and returns false as soon as yield returns false.
func yieldMissing(wanted, present topicContents, yield func(fsm.Change) bool) bool {
	exists := present.exists
	if wanted.exists && !exists && !fsm.IsEphemeral(wanted.name) {
		exists = true
		if !yield(fsm.CreateTopic(wanted.name)) {
			return false
		}
	}
	if !exists {
		// The topic is not being created, so skip its channels. Creating a channel would create the
		// topic too.
		return true
	}
	for _, channel := range wanted.channels {
		if fsm.IsEphemeral(channel) || hasChannel(present.channels, channel) {
			continue
		}
		if !yield(fsm.CreateChannel(wanted.name, channel)) {
			return false
		}
	}
	return true
}

// yieldSurplus yields the changes that remove a topic's unwanted channels, and also the topic
// itself if isWanted is false. It stops and returns false as soon as yield returns false.
//
// The topic goes first, so that the history records it with its channels and one undelete brings
// them all back. The channels still follow one by one, because removing the topic has no effect
// while a session has it registered.
func yieldSurplus(present, wanted topicContents, isWanted bool, yield func(fsm.Change) bool) bool {
	if !isWanted && !yield(fsm.Prune(present.name)) {
		return false
	}
	for _, channel := range present.channels {
		if !hasChannel(wanted.channels, channel) && !yield(fsm.PruneChannel(present.name, channel)) {
			return false
		}
	}
	return true
}

func hasChannel(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}
