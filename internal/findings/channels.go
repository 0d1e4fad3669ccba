package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// UnheldChannel is a channel that no nsqd holds and none is owed, although some nsqd holds its topic.
type UnheldChannel struct {
	Topic, Channel string
	// Deleted is true if the channel was deleted on the nsqds, or came back after a deletion.
	// It is false if the channel was never created there.
	Deleted bool
	// DroppedBy names the nsqds that have deleted the channel, if it is declared.
	DroppedBy []string
	// New is true if the channel was created or restored within GoneFor.
	New bool
	// Since is when this replica first saw that no nsqd holds the channel.
	Since time.Time
}

// PartialChannel is an undeclared channel that some nsqds of its topic hold, and others lack.
type PartialChannel struct {
	Topic, Channel string
	// Nsqds names the first few nsqds that lack the channel, and Lacking counts all of them.
	Nsqds   []string
	Lacking int
	// Deleted is true if the channel was deleted, in the registry or on some nsqds.
	Deleted bool
	// IsOnOneHost is true if one nsqd holds the channel, and several lack it.
	IsOnOneHost bool
	// Since is when this replica first saw that the channel was missing.
	Since time.Time
}

// Add names another nsqd that lacks the channel, and reports whether there is room for more names.
func (p *PartialChannel) Add(nsqd string) bool {
	p.Nsqds = append(p.Nsqds, nsqd)
	return len(p.Nsqds) < maxNames
}

// CreationTime is how long a channel that was copied into the registry may be on no nsqd before that is
// reported. Its consumers or lookupctl may be about to create it.
const CreationTime = 30 * time.Second

// MissingFor is how long a channel may be missing on some nsqds before that is reported. A consumer
// creates its channel on a new nsqd at its next poll, which takes a minute by default.
const MissingFor = 2 * time.Minute

const missingChannelHarm = "a channel receives none of the messages that are published to an nsqd that lacks it"

// checkPartialChannels adds a note about channels that only some nsqds of their topic have, which can
// be deliberate.
func (c *checker) checkPartialChannels() {
	channels := slices.DeleteFunc(slices.Clone(c.Registry.Partial), func(p PartialChannel) bool {
		return c.Now.Sub(p.Since) < MissingFor
	})
	if len(channels) == 0 {
		return
	}
	// The newest go first, so that deliberate ones cannot crowd out a new mistake.
	slices.SortStableFunc(channels, func(a, b PartialChannel) int { return b.Since.Compare(a.Since) })
	var places []string
	var all creations
	for i, p := range channels {
		all.add(p.Topic, p.Channel)
		if i < maxTopics {
			places = append(places, p.Topic+"/"+p.Channel+" on "+joinFirst(p.Nsqds, p.Lacking, ", "))
		}
	}
	c.add(api.Finding{
		Severity: api.Note,
		Kind:     diag.ChannelMissing,
		Topics:   all.topics,
		What: fmt.Sprintf("%s %s missing on some nsqds: %s",
			Count(len(channels), "channel"), isOrAre(len(channels)), joinFirst(places, len(channels), "; ")),
		Why: missingChannelHarm,
		Do:  partialAdvice(channels),
	})
}

// partialAdvice says how to create the channels everywhere, and how to delete them. No command includes
// a deleted or a one-host channel, because every nsqd would then queue messages that nobody reads.
func partialAdvice(channels []PartialChannel) string {
	const deleteAnyChannel = "`lookupctl channel delete --from-nsqds TOPIC CHANNEL`"
	var repair creations
	var deleted, onOneHost, advice []string
	for _, p := range channels {
		switch {
		case p.Deleted:
			deleted = append(deleted, p.Topic+"/"+p.Channel)
		case p.IsOnOneHost:
			onOneHost = append(onOneHost, p.Topic+"/"+p.Channel)
		default:
			repair.add(p.Topic, p.Channel)
		}
	}
	if n := len(deleted); n > 0 {
		names := joinFirst(deleted[:min(n, maxTopics)], n, ", ")
		advice = append(advice, "the registry knows of a deletion of "+names,
			"to finish a deletion, run "+deleteAnyChannel,
			"to undo one, create the channel again with lookupctl")
	}
	if n := len(onOneHost); n > 0 {
		advice = append(advice, "a single nsqd has "+joinFirst(onOneHost[:min(n, maxTopics)], n, ", "),
			"leave a channel that belongs there alone, and declare one that does not with lookupctl")
	}
	if len(repair.topics) > 0 {
		advice = append(advice, "if nobody reads a channel any more, run "+deleteAnyChannel,
			"if consumers need it on every nsqd, declare it: "+repair.commands())
	}
	return strings.Join(advice, "; ")
}

// joinFirst joins the first items of a list whose length is total, and counts the rest.
func joinFirst(first []string, total int, separator string) string {
	if total > len(first) {
		return fmt.Sprintf("%s and %d more", strings.Join(first, separator), total-len(first))
	}
	return strings.Join(first, separator)
}

// maxCreated is the maximum number of channels in a suggested command.
const maxCreated = 20

// creations collects the channels of the first maxTopics topics, in order to suggest one command for
// each topic. With one command for each channel, the first would get a head start.
type creations struct {
	topics   []string
	channels [][]string // parallel to topics
}

func (c *creations) add(topic, channel string) {
	if i := slices.Index(c.topics, topic); i < 0 && len(c.topics) < maxTopics {
		c.topics, c.channels = append(c.topics, topic), append(c.channels, []string{channel})
	} else if i >= 0 && len(c.channels[i]) < maxCreated {
		c.channels[i] = appendNew(c.channels[i], channel)
	}
}

func (c *creations) commands() string {
	var commands []string
	for i, topic := range c.topics {
		args := append([]string{topic}, c.channels[i]...)
		commands = append(commands, "`lookupctl channel create "+quoteArgs(args...)+"`")
	}
	return strings.Join(commands, "; ")
}

// checkUnheldChannels reports channels that exist in the registry but not on any nsqd. They matter
// because any nsqd that later creates their topic will create them too.
func (c *checker) checkUnheldChannels() {
	var deleted, copied []UnheldChannel
	for _, channel := range c.Registry.Unheld {
		if channel.Deleted {
			deleted = append(deleted, channel)
		} else if c.Now.Sub(channel.Since) >= CreationTime && !c.registryIsStale() {
			copied = append(copied, channel)
		}
	}
	if len(deleted) > 0 {
		f := unheldFinding(deleted, plural(len(deleted), "was", "were")+" deleted on the nsqds but not in the registry")
		f.Severity = api.Warning
		c.add(f)
	}
	if len(copied) > 0 {
		state := plural(len(copied), "exists", "exist") + " in the registry but not on any nsqd"
		c.add(unheldFinding(copied, state))
	}
}

// unheldFinding returns a note about channels that no nsqd holds. statePhrase is the phrase that
// follows "N channels" in the headline.
func unheldFinding(channels []UnheldChannel, statePhrase string) api.Finding {
	var names, deletions []string
	var repair creations
	for i, c := range channels {
		repair.add(c.Topic, c.Channel)
		if i < maxTopics && len(c.DroppedBy) > 0 {
			names = append(names, describeSuspension(c.Topic, c.Channel, c.DroppedBy))
		} else if i < maxTopics {
			names = append(names, c.Topic+"/"+c.Channel)
		}
		if i < maxCommands && !c.New {
			deletions = append(deletions, "`lookupctl channel delete "+quoteArgs(c.Topic, c.Channel)+"`")
		}
	}
	do := "if consumers need " + plural(len(channels), "the channel", "all these channels") +
		" on every nsqd of the topic, declare " + plural(len(channels), "it: ", "them: ") + repair.commands()
	if len(deletions) > 0 {
		do += "; if not, clean up the registry: " + strings.Join(deletions, "; ")
	} else {
		do += "; if not, delete " + plural(len(channels), "it", "them") + " from the registry"
	}
	list := joinFirst(names, len(channels), ", ")
	return api.Finding{
		Severity: api.Note,
		Kind:     diag.ChannelUnheld,
		Topics:   repair.topics,
		What:     fmt.Sprintf("%s %s: %s", Count(len(channels), "channel"), statePhrase, list),
		Why: "such a channel receives no messages now; the next nsqd that creates the topic will create it, " +
			"and without consumers it fills that nsqd's disk",
		Do: do,
	}
}
