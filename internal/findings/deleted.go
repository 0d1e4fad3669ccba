package findings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// DeletedChannel is a channel that a client has deleted, and that nsqds have nevertheless.
type DeletedChannel struct {
	Topic, Channel string
	// Nsqds names the first few of those nsqds. More is set if there are others.
	Nsqds []string
	More  bool
}

// leftoverChannels merges the replicas' reports of the channels that only their nsqds still have.
func (c *checker) leftoverChannels() (channels []DeletedChannel) {
	for _, m := range c.members {
		for _, d := range c.Reports[m.ID].DeletedChannels {
			i := indexOfChannel(channels, d.Topic, d.Channel)
			if i < 0 {
				i, channels = len(channels), append(channels, DeletedChannel{Topic: d.Topic, Channel: d.Channel})
			}
			channels[i].Nsqds, channels[i].More = appendNew(channels[i].Nsqds, d.Name), channels[i].More || d.More
		}
	}
	return channels
}

func indexOfChannel(channels []DeletedChannel, topic, channel string) int {
	return slices.IndexFunc(channels, func(d DeletedChannel) bool { return d.Topic == topic && d.Channel == channel })
}

// checkDeletedChannels reports deletions that have not reached every nsqd. The deletion may have been an accident, and
// finishing it destroys messages, so the advice starts with the undo.
func (c *checker) checkDeletedChannels() {
	returned := c.Registry.Returned
	channels := append(slices.DeleteFunc(c.leftoverChannels(), func(d DeletedChannel) bool {
		return indexOfChannel(returned, d.Topic, d.Channel) >= 0
	}), returned...)
	if len(channels) == 0 {
		return
	}
	var topics, places, undo, finish []string
	for i, d := range channels[:min(len(channels), maxTopics)] {
		where, command := "still on", Undelete(d.Topic, d.Channel)
		if i >= len(channels)-len(returned) { // The history may have forgotten the deletion, which undelete needs.
			where, command = "back in the registry, and on", "lookupctl channel create "+quoteArgs(d.Topic, d.Channel)
		}
		nsqds := distinct(d.Nsqds)
		if d.More {
			nsqds = append(nsqds[:min(len(nsqds), maxCommands)], "others")
		}
		topics = appendNew(topics, d.Topic)
		places = append(places, fmt.Sprintf("%s/%s is %s %s", d.Topic, d.Channel, where, joinNames(nsqds)))
		if i < maxCommands {
			undo = append(undo, "`"+command+"`")
			finish = append(finish, "`"+DeleteFromNsqds(d.Topic, d.Channel)+"`")
		}
	}
	c.add(api.Finding{
		Severity: api.Warning,
		Kind:     diag.ChannelDeleted,
		Topics:   topics,
		What: fmt.Sprintf("%s %s on nsqds: %s", Count(len(channels), "deleted channel"),
			plural(len(channels), "exists", "exist"), diag.Printable(joinFirst(places, len(channels), "; "))),
		Why: "without a consumer, such a channel fills the nsqds' disks; a reconnecting nsqd registers it again, " +
			"and every nsqd that then creates the topic gets it too",
		Do: "if consumers need the channel, undo the deletion: " + strings.Join(undo, "; ") +
			"; only if you meant to delete it and its messages, finish the deletion: " + strings.Join(finish, "; "),
	})
}

// DeleteFromNsqds returns the command that deletes channels with their messages, or the topic if there are none.
func DeleteFromNsqds(topic string, channels ...string) string {
	if len(channels) == 0 {
		return "lookupctl topic delete --from-nsqds " + quoteArgs(topic)
	}
	return "lookupctl channel delete --from-nsqds " + quoteArgs(append([]string{topic}, channels...)...)
}
