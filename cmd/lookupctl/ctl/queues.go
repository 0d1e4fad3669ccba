package ctl

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func (p *program) queuesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "queues [TOPIC]",
		Short: "Show backlogs, and why a consumer gets nothing",
		Long: `queues shows each channel's depth, its messages in flight and deferred, and its
consumers' connections, with the largest backlog first. A row for the channel
"(topic)" counts the messages that a topic has not passed on to its channels.

With a TOPIC, it adds a row for each nsqd, by its HTTP address. It then says
what stops delivery, and what to do about it: a paused topic or channel, a
channel without a consumer, or a channel that is missing on an nsqd.

A replica asks the nsqds, so this machine need not reach them. If one does not
respond, queues names it and exits with 1. A count that ends in + is a lower
bound, and ? is unknown. What stops delivery does not affect the exit code.`,
		Example: `  lookupctl queues
  lookupctl queues orders
  lookupctl -o json queues orders | jq '.topics[].channels[] | {channel, depth}'`,
		RunE: p.online(p.queues),
	}
}

func (p *program) queues(ctx context.Context, args []string) error {
	if slices.Contains(args, "") { // An unset shell variable must not select all topics.
		return usagef("TOPIC is empty")
	}
	topic := strings.Join(args, "")
	q, err := p.client.Queues(ctx, topic)
	switch {
	case err != nil:
		return err
	case topic == "":
		p.warnIfPartial()
	case len(q.Topics) == 0:
		advice := "list the topics with 'lookupctl topics'"
		if topics, err := p.client.Topics(ctx, ""); err == nil {
			advice = suggestNames(topic, "topics", topics)
		}
		return fmt.Errorf("topic %s does not exist; %s", topic, advice)
	}
	err = p.out.Show(q, func(pg *output.Page) {
		if topic == "" {
			pg.Table(allQueuesTable(q.Topics), optionalQueueColumns...)
		} else {
			pg.Table(topicQueuesTable(q.Topics[0]), optionalQueueColumns...)
			p.explainObstacles(pg, q.Topics[0])
		}
		if len(q.Unanswered) > 0 {
			pg.Line("")
		}
		for _, n := range q.Unanswered {
			pg.Paragraph("Not counted: %s: %s.", n.Node, n.Reason)
		}
	})
	if err == nil && len(q.Unanswered) > 0 {
		return fmt.Errorf("the counts omit %s, so there may be more messages, and more that stops delivery",
			findings.Count(len(q.Unanswered), "nsqd"))
	}
	return err
}

// topicItself stands in the CHANNEL column for a topic's own queue. No channel can have this name.
const topicItself = "(topic)"

// optionalQueueColumns lists the columns to hide on a narrow terminal, least important first.
var optionalQueueColumns = []string{"DEFERRED", "IN FLIGHT"}

func queuesHead(first, second string) [][]output.Cell {
	return [][]output.Cell{output.Head(first, second, "DEPTH", "IN FLIGHT", "DEFERRED", "CONSUMERS", "STATE")}
}

// queueTotal is a channel, or a topic's own queue, on all nsqds.
type queueTotal struct {
	topic *api.TopicQueues
	api.ChannelQueues
}

// totalsOf returns a topic's channels. Its own queue comes first if it has something to show, in the form of a channel.
func totalsOf(t *api.TopicQueues) (totals []queueTotal) {
	if t.Depth > 0 || len(t.Obstacles) > 0 || len(t.Channels) == 0 {
		own := api.ChannelQueues{Channel: topicItself, Backlog: t.Backlog, Obstacles: t.Obstacles}
		for _, n := range t.ByNsqd {
			own.ByNsqd = append(own.ByNsqd, api.NsqdDelivery{Node: n.Node, Backlog: n.Backlog})
		}
		totals = append(totals, queueTotal{t, own})
	}
	for _, c := range t.Channels {
		totals = append(totals, queueTotal{t, c})
	}
	return totals
}

func largestFirst(totals []queueTotal) []queueTotal {
	slices.SortStableFunc(totals, func(a, b queueTotal) int { return cmp.Compare(b.Depth, a.Depth) })
	return totals
}

func allQueuesTable(topics []api.TopicQueues) [][]output.Cell {
	var totals []queueTotal
	for i := range topics {
		totals = append(totals, totalsOf(&topics[i])...)
	}
	rows := queuesHead("TOPIC", "CHANNEL")
	for _, q := range largestFirst(totals) {
		rows = append(rows, append(output.Cells(q.topic.Topic, q.Channel), q.cells()...))
	}
	return rows
}

func topicQueuesTable(t api.TopicQueues) [][]output.Cell {
	rows := queuesHead("CHANNEL", "NSQD")
	for _, q := range largestFirst(totalsOf(&t)) {
		rows = append(rows, append(output.Head(q.Channel, "total"), q.cells()...))
		for _, n := range q.ByNsqd {
			if !n.Missing || isMissingSomewhere(q.ChannelQueues) { // No nsqd needs a channel that was deleted.
				rows = append(rows, append(output.Cells(q.Channel, n.Node), q.cellsOnNsqd(n)...))
			}
		}
	}
	return rows
}

// cells returns the counts and the state of the queue on all nsqds.
func (q queueTotal) cells() []output.Cell {
	var states []string
	if q.topic.Paused && q.Channel != topicItself {
		states = append(states, obstacleLabels[api.TopicPaused])
	}
	for _, o := range q.Obstacles {
		label := cmp.Or(obstacleLabels[o.Cause], string(o.Cause))
		if o.Cause != api.NoConsumer && o.Nsqds < q.topic.Nsqds {
			label += fmt.Sprintf(" on %d of %d", o.Nsqds, q.topic.Nsqds)
		}
		states = append(states, label)
	}
	switch t := q.topic; {
	case t.Unanswered == 0 && t.Nsqds == 0:
		return append(q.counts(q.Delivery, ""), stateCell("on no nsqd"))
	case t.Unanswered == 0:
		return append(q.counts(q.Delivery, ""), stateCell(states...))
	case t.Nsqds == 0:
		return append(output.Cells("?", "?", "?", "?"), stateCell("unknown"))
	}
	return append(q.counts(q.Delivery, "+"), stateCell(append(states, "incomplete")...))
}

// cellsOnNsqd returns the counts and the state of the queue on one nsqd.
func (q queueTotal) cellsOnNsqd(n api.NsqdDelivery) []output.Cell {
	if n.Missing {
		return append(output.Cells("-", "-", "-", "-"), stateCell(obstacleLabels[api.ChannelMissing]))
	}
	var states []string
	isPausedHere := func(t api.NsqdBacklog) bool { return t.Node == n.Node && t.Paused }
	if slices.ContainsFunc(q.topic.ByNsqd, isPausedHere) {
		states = append(states, obstacleLabels[api.TopicPaused])
	}
	switch {
	case q.Channel != topicItself:
		if n.Paused {
			states = append(states, obstacleLabels[api.ChannelPaused])
		}
		if n.Consumers == 0 {
			states = append(states, obstacleLabels[api.NoConsumer])
		}
	case !n.Paused: // The row does not tell whether the topic has a channel there.
		return append(q.counts(n.Delivery, ""), output.Plain.Cell("-"))
	}
	return append(q.counts(n.Delivery, ""), stateCell(states...))
}

// counts formats the numbers of a row. bound is "+" if they are lower bounds.
func (q queueTotal) counts(d api.Delivery, bound string) []output.Cell {
	format := func(n int64) string { return strconv.FormatInt(n, 10) + bound }
	depth := format(d.Depth)
	if d.Uncounted && bound == "" {
		depth += "+"
	}
	if q.Channel == topicItself {
		return output.Cells(depth, "-", "-", "-")
	}
	return output.Cells(depth, format(d.InFlight), format(d.Deferred), format(d.Consumers))
}

var obstacleLabels = map[api.ObstacleCause]string{
	api.TopicPaused:    "topic paused",
	api.NoChannel:      "no channel",
	api.ChannelPaused:  "paused",
	api.NoConsumer:     "no consumer",
	api.PartlyConsumed: "no consumer",
	api.ChannelMissing: "missing",
}

func stateCell(states ...string) output.Cell {
	if len(states) == 0 {
		return output.Plain.Cell("ok")
	}
	return output.Bad.Cell(strings.Join(states, ", "))
}
