package findings

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// ManyChannels is the number of durable channels that a topic may have without a note.
const ManyChannels = 100

// CrowdedTopic is a topic with more than ManyChannels durable channels.
type CrowdedTopic struct {
	Topic    string
	Channels int
}

// checkCrowdedTopics adds a note about topics with many durable channels, which can be deliberate.
func (c *checker) checkCrowdedTopics() {
	crowded := slices.Clone(c.Registry.Crowded)
	if len(crowded) == 0 {
		return
	}
	slices.SortStableFunc(crowded, func(a, b CrowdedTopic) int { return cmp.Compare(b.Channels, a.Channels) })
	var topics, sizes []string
	for _, t := range crowded[:min(len(crowded), maxTopics)] {
		topics = append(topics, t.Topic)
		sizes = append(sizes, fmt.Sprintf("%s has %d channels", t.Topic, t.Channels))
	}
	c.add(api.Finding{
		Kind:   diag.ManyChannels,
		Topics: topics,
		What: fmt.Sprintf("%s %s many durable channels: %s", Count(len(crowded), "topic"),
			plural(len(crowded), "has", "have"), joinFirst(sizes, len(crowded), ", ")),
		Why: "every new nsqd creates all of them and copies each message to each, " +
			"so channels that nobody reads fill its memory and disk",
		Do: "no action is needed if all are read; if a consumer takes a new channel at each start, " +
			"end that channel's name with #ephemeral, and delete the old ones together " +
			"as in 'Deleting many channels' in docs/scaling.md",
	})
}
