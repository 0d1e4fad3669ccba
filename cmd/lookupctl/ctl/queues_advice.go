package ctl

import (
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// explainObstacles says what stops the delivery of a topic's messages, and what to do about it.
func (p *program) explainObstacles(pg *output.Page, t api.TopicQueues) {
	isClear := t.Unanswered == 0
	for _, q := range totalsOf(&t) {
		subject := "Channel " + q.Channel
		if q.Channel == topicItself {
			subject = "Topic " + t.Topic
		}
		for _, o := range q.Obstacles {
			isClear = false
			waiting := ""
			if o.Depth > 0 {
				waiting = ", with " + findings.Count(int(o.Depth), "message") + " waiting"
			}
			advice, commands := q.advise(o)
			pg.Line("")
			pg.Paragraph("%s: %s%s.", subject, o.Summary, waiting)
			pg.Paragraph("%s", advice)
			for _, command := range commands {
				pg.Line("  %s", p.pastable(command))
			}
		}
	}
	switch {
	case isClear && t.Nsqds == 0:
		pg.Line("")
		pg.Paragraph("No nsqd has this topic. An nsqd creates it with its first message, so check the publishers.")
	case isClear:
		pg.Line("")
		pg.Paragraph("Nothing is paused or missing, and every channel has a consumer on every nsqd that has it.")
	}
}

// advise says what to do about an obstacle. Only the operator knows whether it is intended, so a command that changes
// something comes with its condition.
func (q queueTotal) advise(o api.Obstacle) (advice string, commands []string) {
	topic := q.topic.Topic
	switch o.Cause {
	case api.TopicPaused:
		if slices.ContainsFunc(q.topic.Channels, isMissingSomewhere) {
			advice = "Deal with the missing channels below first, or they will not get the waiting messages. "
		}
		return advice + unpauseAdvice, q.unpause(o, "/topic/unpause", "")
	case api.ChannelPaused:
		return unpauseAdvice, q.unpause(o, "/channel/unpause", q.Channel)
	case api.NoChannel:
		return "The first channel takes all the waiting messages. Start the consumer, or if there are several, " +
				"name all their channels in one command:",
			[]string{"lookupctl channel create " + shellNames(topic, "CHANNEL…")}
	case api.NoConsumer:
		const start = "Start its consumer, or check its topic, channel and lookupd addresses. "
		if q.topic.Unanswered > 0 {
			return start + "It may have one on an nsqd that was not counted.", nil
		}
		return start + "If nobody needs the channel, see what deleting it would remove:",
			[]string{"lookupctl channel delete --from-nsqds --dry-run " + shellNames(topic, q.Channel)}
	case api.PartlyConsumed:
		return "Consumers find an nsqd at their next poll. If this lasts, check that they use the lookupds and can " +
			"reach that nsqd, and that a lookup lists it:", []string{"lookupctl lookup " + shellNames(topic)}
	case api.ChannelMissing:
		const loss = "It gets none of the messages that are published there. "
		if topology.IsEphemeral(q.Channel) {
			return loss + "Its consumer creates it when it connects.", nil
		}
		return loss + "Only if every nsqd of the topic needs it, declare it:",
			[]string{"lookupctl channel create " + shellNames(topic, q.Channel)}
	}
	return "This lookupctl is older than the replica, and has no advice for that.", nil
}

func isMissingSomewhere(c api.ChannelQueues) bool {
	return slices.ContainsFunc(c.Obstacles, func(o api.Obstacle) bool { return o.Cause == api.ChannelMissing })
}

const unpauseAdvice = "Unless it was paused on purpose, unpause it in nsqadmin or with curl. An nsqd that requires " +
	"TLS responds with 403, and needs its HTTPS address and --cacert instead."

// unpause returns a command for each of the first nsqds on which the queue is paused.
func (q queueTotal) unpause(o api.Obstacle, path, channel string) (commands []string) {
	var nodes []string
	for _, n := range q.ByNsqd {
		if n.Paused && len(nodes) < maxSuggestions {
			nodes = append(nodes, n.Node)
		}
	}
	if len(nodes) == 0 { // A very large topic has no rows for its nsqds.
		nodes = o.Nodes
	}
	for _, node := range nodes {
		step := nsqds.Step{Nsqd: nsqds.Nsqd{Producer: client.ProducerAt(node)}, Topic: q.topic.Topic}
		commands = append(commands, step.Curl(path, channel))
	}
	if more := o.Nsqds - len(nodes); more > 0 {
		commands = append(commands, "# and likewise for "+findings.Count(more, "other nsqd"))
	}
	return commands
}

// shellNames returns names as the last arguments of a command.
func shellNames(names ...string) string {
	var words []string
	if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "-") }) {
		words = append(words, "--")
	}
	for _, name := range names {
		words = append(words, strings.TrimPrefix(diag.Quote(name), "-- "))
	}
	return strings.Join(words, " ")
}
