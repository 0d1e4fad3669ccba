package findings

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// UnheldChannel is a channel that no nsqd holds, although some nsqd holds its topic.
type UnheldChannel struct {
	Topic, Channel string
	// Deleted reports that an nsqd used to hold the channel and has deleted it.
	Deleted bool
}

// nsqdsHadTime reports whether a replica has run for long enough that nsqds have registered.
func (j *judge) nsqdsHadTime() bool {
	return slices.ContainsFunc(j.members, func(m api.Member) bool { return m.Alive && !j.isYounger(m, registering) })
}

// checkIdleTopics notes topics that have channels but no nsqd, unless an offline nsqd explains them.
func (j *judge) checkIdleTopics() {
	if !j.nsqdsHadTime() {
		return
	}
	explained := make(map[string]bool)
	for _, n := range j.Registry.Gone {
		for _, topic := range n.Topics {
			explained[topic] = true
		}
	}
	idle := slices.DeleteFunc(slices.Clone(j.Registry.Idle), func(topic string) bool { return explained[topic] })
	if len(idle) == 0 {
		return
	}
	j.add(api.Finding{
		Severity: api.Note,
		Kind:     TopicIdle,
		Topics:   idle,
		What: fmt.Sprintf("%s %s channels, but no nsqd: %s",
			Count(len(idle), "topic"), verb(len(idle), "has", "have"), some(idle)),
		Why: "this is normal for a topic that was declared ahead of time or copied from nsqlookupd",
		Do:  "no action is needed unless you expect messages there; an nsqd registers a topic with its first message",
	})
}

// checkUnheldChannels reports channels that every new nsqd of their topic will create, although no
// current nsqd has them.
func (j *judge) checkUnheldChannels() {
	var deleted, declared []UnheldChannel
	for _, c := range j.Registry.Unheld {
		if c.Deleted {
			deleted = append(deleted, c)
		} else {
			declared = append(declared, c)
		}
	}
	if len(deleted) > 0 {
		f := unheldFinding(deleted, verb(len(deleted), "was", "were")+" deleted at the nsqds, but not in the registry")
		f.Severity = api.Warning
		j.add(f)
	}
	if len(declared) > 0 {
		state := verb(len(declared), "exists", "exist") + " in the registry, but on no nsqd of the topic"
		j.add(unheldFinding(declared, state))
	}
}

// unheldFinding returns a note about channels. state completes a sentence about them.
func unheldFinding(channels []UnheldChannel, state string) api.Finding {
	var topics, names, commands []string
	for i, c := range channels[:min(len(channels), mostTopics)] {
		topics = append(topics, c.Topic)
		names = append(names, c.Topic+"/"+c.Channel)
		if i < mostCommands {
			commands = append(commands, "`lookupctl channel delete "+quoteArgs(c.Topic, c.Channel)+"`")
		}
	}
	list := strings.Join(names, ", ")
	if more := len(channels) - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return api.Finding{
		Severity: api.Note,
		Kind:     ChannelUnheld,
		Topics:   distinct(topics),
		What:     fmt.Sprintf("%s %s: %s", Count(len(channels), "channel"), state, list),
		Why:      "every new nsqd of the topic creates such a channel, and without a consumer it fills that nsqd's disk",
		Do:       "if no consumer needs " + verb(len(channels), "it", "them") + ": " + strings.Join(commands, "; "),
	}
}

// quoteArgs quotes several arguments for a shell, with one -- before them if any looks like a flag.
func quoteArgs(args ...string) string {
	words := make([]string, len(args))
	prefix := ""
	for i, arg := range args {
		var flagLike bool
		if words[i], flagLike = strings.CutPrefix(Quote(arg), "-- "); flagLike || strings.HasPrefix(arg, "-") {
			prefix = "-- "
		}
	}
	return prefix + strings.Join(words, " ")
}

// checkDeletedTopics reports topics that were deleted in the registry while nsqds still hold them.
// That is usually an accident, so the way back comes first.
func (j *judge) checkDeletedTopics() {
	nsqds := make(map[string][]string)
	more := make(map[string]bool)
	for _, m := range j.members {
		for _, d := range j.Reports[m.ID].Deleted {
			nsqds[d.Topic] = append(nsqds[d.Topic], d.Nsqd)
			more[d.Topic] = more[d.Topic] || d.More
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(nsqds)) {
		at := distinct(nsqds[topic])
		deleteURL := "http://" + at[0] + "/topic/delete?topic=" + url.QueryEscape(topic)
		if more[topic] {
			at = append(at[:min(len(at), mostCommands)], "others")
		}
		j.add(api.Finding{
			Severity: api.Warning,
			Kind:     TopicDeleted,
			Topics:   []string{topic},
			What: fmt.Sprintf("the topic %s was deleted in the registry: %s still %s it",
				topic, listed(at), verb(len(at), "has", "have")),
			Why: "consumers cannot find its messages until it is restored or the nsqds restart",
			Do: "to get it back with the channels that the nsqds have: `lookupctl topic create " +
				Quote(topic) + "`; " +
				"then: `lookupctl snapshot save --force now.snap`; then: `lookupctl snapshot restore now.snap`; " +
				"or see what restoring a backup would change: `lookupctl snapshot restore --dry-run FILE`; " +
				"only if you meant to delete it with its messages, repeat this for each nsqd: " +
				"`curl -X POST " + Quote(deleteURL) + "`",
		})
	}
}
