package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// SuspendedChannel is a declared channel that an nsqd has deleted.
type SuspendedChannel struct {
	Topic, Channel string
	// DroppedBy names the nsqds that have deleted it.
	DroppedBy []string
	// Since is when this replica first saw the suspension.
	Since time.Time
}

func describeSuspension(topic, channel string, droppedBy []string) string {
	return topic + "/" + channel + " (declared, but deleted on " + diag.Printable(joinNames(droppedBy)) + ")"
}

// checkSuspendedChannels reports declarations that are not in force. That is a note at first, because the channel's
// consumer ends the suspension at its next poll, and so does the rest of a deletion.
func (c *checker) checkSuspendedChannels() {
	var recent, lasting []SuspendedChannel
	for _, s := range c.Registry.Suspended {
		switch age := c.Now.Sub(s.Since); {
		case c.registryIsStale():
		case age >= MissingFor:
			lasting = append(lasting, s)
		case age >= DeletionSettles:
			recent = append(recent, s)
		}
	}
	if len(lasting) > 0 {
		c.add(suspendedFinding(lasting, api.Warning))
	}
	if len(recent) > 0 {
		c.add(suspendedFinding(recent, api.Note))
	}
}

// suspendedFinding gives each channel its own commands, because each needs its own decision.
func suspendedFinding(channels []SuspendedChannel, severity api.Severity) api.Finding {
	slices.SortStableFunc(channels, func(a, b SuspendedChannel) int { return b.Since.Compare(a.Since) })
	var topics, names, declarations, deletions []string
	for i, s := range channels[:min(len(channels), maxTopics)] {
		topics, names = appendNew(topics, s.Topic), append(names, describeSuspension(s.Topic, s.Channel, s.DroppedBy))
		if args := quoteArgs(s.Topic, s.Channel); i < maxCommands {
			declarations = append(declarations, "`lookupctl channel create "+args+"`")
			deletions = append(deletions, "`"+DeleteFromNsqds(s.Topic, s.Channel)+"`")
		}
	}
	return api.Finding{
		Severity: severity,
		Kind:     diag.Suspended,
		Topics:   topics,
		What: fmt.Sprintf("%s %s suspended by a deletion on an nsqd: %s", Count(len(channels), "declaration"),
			isOrAre(len(channels)), joinFirst(names, len(channels), "; ")),
		Why: "the replicas do not restore such a channel on any nsqd, so it misses the messages of those that lack it",
		Do: "if consumers need the channel on every nsqd, declare it again: " + strings.Join(declarations, "; ") +
			"; if nobody reads it, delete it and its messages everywhere: " + strings.Join(deletions, "; "),
	}
}
