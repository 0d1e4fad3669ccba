package findings

import (
	"fmt"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// UnheldChannel is a channel that no nsqd holds, although some nsqd holds its topic.
type UnheldChannel struct {
	Topic, Channel string
	// Deleted is true if the channel was deleted on the nsqds, and false if it was never created
	// there.
	Deleted bool
	// New is true if the channel was created or restored within GoneFor.
	New bool
}

// checkUnheldChannels reports channels that exist in the registry but not on any nsqd. They matter
// because any nsqd that later creates their topic will create them too.
func (c *checker) checkUnheldChannels() {
	var deleted, declared []UnheldChannel
	for _, channel := range c.Registry.Unheld {
		if channel.Deleted {
			deleted = append(deleted, channel)
		} else {
			declared = append(declared, channel)
		}
	}
	if len(deleted) > 0 {
		f := unheldFinding(deleted, plural(len(deleted), "was", "were")+" deleted on the nsqds but not in the registry")
		f.Severity = api.Warning
		c.add(f)
	}
	if len(declared) > 0 {
		state := plural(len(declared), "exists", "exist") + " in the registry but not on any nsqd"
		c.add(unheldFinding(declared, state))
	}
}

// unheldFinding returns a note about channels that no nsqd holds. statePhrase is the phrase that
// follows "N channels" in the headline.
func unheldFinding(channels []UnheldChannel, statePhrase string) api.Finding {
	var topics, names, creations, deletions []string
	for i, c := range channels[:min(len(channels), maxTopics)] {
		topics = append(topics, c.Topic)
		names = append(names, c.Topic+"/"+c.Channel)
		if i < maxCommands {
			creations = append(creations, "`lookupctl channel create "+quoteArgs(c.Topic, c.Channel)+"`")
		}
		if i < maxCommands && !c.New {
			deletions = append(deletions, "`lookupctl channel delete "+quoteArgs(c.Topic, c.Channel)+"`")
		}
	}
	do := "if consumers need " + plural(len(channels), "the channel, create it", "the channels, create them") +
		" on the nsqds: repeat the undelete, apply or restore --topic, which gives waiting messages to all the " +
		"channels that it creates, or run " + strings.Join(creations, "; ")
	if len(deletions) > 0 {
		do += "; if not, clean up the registry: " + strings.Join(deletions, "; ")
	}
	list := strings.Join(names, ", ")
	if more := len(channels) - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return api.Finding{
		Severity: api.Note,
		Kind:     ChannelUnheld,
		Topics:   distinct(topics),
		What:     fmt.Sprintf("%s %s: %s", Count(len(channels), "channel"), statePhrase, list),
		Why: "such a channel receives no messages now; the next nsqd that creates the topic will create it, " +
			"and without consumers it fills that nsqd's disk",
		Do: do,
	}
}
