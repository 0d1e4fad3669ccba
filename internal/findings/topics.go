package findings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// BareTopic is a topic that nsqds have, and that a deletion has left without channels.
type BareTopic struct {
	Topic string
	// Channel is set if the deletion was that of the last channel.
	Channel string
	// Index and At identify the deletion.
	Index uint64
	At    time.Time
}

// DeletionSettles is the delay before the effects of a deletion are reported. It gives the client time
// to delete the topic on the nsqds too.
const DeletionSettles = 3 * time.Second

// registrationGrace is how long nsqds may take to connect to replicas that have just started.
const registrationGrace = 30 * time.Second

// nsqdsHadTime reports whether any replica has been up long enough for the nsqds to have registered.
func (c *checker) nsqdsHadTime() bool {
	return slices.ContainsFunc(c.members, func(m api.Member) bool {
		return m.Alive && !c.startedWithin(m.ID, registrationGrace)
	})
}

// registryIsStale reports whether the nsqds may have registered topics and channels that this
// replica's registry lacks, because it holds only committed changes.
func (c *checker) registryIsStale() bool { return c.Status.Leader == "" || c.Status.Registry.Overlay }

// checkIdleTopics adds a note about topics that have channels but no nsqd. It skips topics that are
// already explained by an offline nsqd.
func (c *checker) checkIdleTopics() {
	if !c.nsqdsHadTime() || c.registryIsStale() {
		return
	}
	explained := make(map[string]bool)
	for _, n := range c.Registry.Gone {
		for _, topic := range n.Topics {
			explained[topic] = true
		}
	}
	idle := slices.DeleteFunc(slices.Clone(c.Registry.Idle), func(topic string) bool { return explained[topic] })
	if len(idle) == 0 {
		return
	}
	c.add(api.Finding{
		Kind:   diag.TopicIdle,
		Topics: idle,
		What: fmt.Sprintf("%s %s channels, but no nsqd: %s",
			Count(len(idle), "topic"), plural(len(idle), "has", "have"), joinTopics(idle)),
		Why: "this is normal for a topic that was created in advance or copied from nsqlookupd",
		Do: "no action is needed unless you expect messages on such a topic; " +
			"an nsqd registers a topic when the first message is published to it",
	})
}

// checkDeletedTopics reports topics that were deleted in the registry while nsqds still hold them,
// or that are in use again without their channels. That is usually an accident, so
// the advice starts with how to undo it.
func (c *checker) checkDeletedTopics() {
	nsqds := make(map[string][]string)
	more := make(map[string]bool)
	names := make(map[string]string)
	for _, m := range c.members {
		for _, d := range c.Reports[m.ID].Deleted {
			nsqds[d.Topic] = append(nsqds[d.Topic], d.Nsqd)
			more[d.Topic] = more[d.Topic] || d.More
			names[d.Nsqd] = cmp.Or(d.Name, names[d.Nsqd], d.Nsqd)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(nsqds)) {
		at := distinct(nsqds[topic])
		for i, address := range at {
			at[i] = names[address]
		}
		if more[topic] {
			at = append(at[:min(len(at), maxCommands)], "others")
		}
		c.add(api.Finding{
			Severity: api.Warning,
			Kind:     diag.TopicDeleted,
			Topics:   []string{topic},
			What: fmt.Sprintf("a topic was deleted from the registry but still exists on nsqds: %s on %s",
				topic, joinNames(at)),
			Why: "consumers cannot find the topic's messages until the topic is restored or those nsqds restart; " +
				"meanwhile other nsqds create it without its channels, which then miss messages",
			Do: "to undo the deletion, which puts the topic's nsqds and channels back into lookups: " +
				"`" + Undelete(topic, "") + "`; " +
				"only if you meant to delete the topic and its messages, finish the deletion: " +
				"`" + DeleteFromNsqds(topic) + "`",
		})
	}
	for _, b := range c.Registry.Bare {
		if nsqds[b.Topic] == nil && c.Now.Sub(b.At) >= DeletionSettles {
			c.add(bareFinding(b))
		}
	}
}

// bareFinding is a warning only if messages are known to be piling up. They are if the whole topic was
// deleted, because it is publishers that bring a topic back without a channel.
func bareFinding(b BareTopic) api.Finding {
	severity, why := api.Note, "any messages that are published to it pile up on the nsqds"
	if b.Channel == "" {
		severity, why = api.Warning, "its messages pile up on the nsqds"
	}
	return api.Finding{
		Severity: severity,
		Kind:     diag.TopicDeleted,
		Topics:   []string{b.Topic},
		What:     "a topic exists on nsqds, but has lost all its channels to a deletion: " + b.Topic,
		Why:      why + ", and the first channel to be created takes them all",
		Do: "unless you meant to delete the channels, undo the deletion: " +
			"`" + Undelete(b.Topic, b.Channel, "--index", strconv.FormatUint(b.Index, 10)) + "`",
	}
}

// Undelete returns the command that undoes the deletion of a channel, or of a topic if channel is
// empty.
func Undelete(topic, channel string, flags ...string) string {
	command, names := "lookupctl topic undelete", quoteArgs(topic)
	if channel != "" {
		command, names = "lookupctl channel undelete", quoteArgs(topic, channel)
	}
	if strings.HasPrefix(names, "-- ") {
		return strings.Join(slices.Concat([]string{command}, flags, []string{names}), " ")
	}
	return strings.Join(append([]string{command, names}, flags...), " ")
}
