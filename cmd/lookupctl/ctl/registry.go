package ctl

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

const (
	historyPath = "/cluster/history"
	nsqdsPath   = "/cluster/nsqds"
)

func (p *program) topicsCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "topics",
		Short:   "List the topics",
		Long:    "topics lists all topics, one per line.",
		Example: "  lookupctl topics | grep -c '#ephemeral$'   # counts the ephemeral topics",
		RunE:    p.online(p.topics),
	}
}

func (p *program) channelsCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "channels TOPIC",
		Short:   "List the channels of a topic",
		Long:    "channels lists the channels of a topic, one per line. It prints nothing if the topic does not exist.",
		Example: "  lookupctl channels greetings",
		RunE:    p.online(p.channels),
	}
}

func (p *program) lookupCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "lookup TOPIC",
		Short: "Show the producers and channels of a topic",
		Long: `lookup shows what consumers are told about a topic: its channels, and the nsqds that have it. It
leaves out nsqds that are tombstoned for the topic. The column NODE names an nsqd as 'topic
tombstone' takes it.`,
		Example: `  lookupctl lookup greetings
  lookupctl -o json lookup greetings | jq -r '.producers[].node'`,
		RunE: p.online(p.lookup),
	}
}

func (p *program) nodesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "nodes",
		Short: "List the nsqds with their topics",
		Long: `nodes lists all registered nsqds with their topics. When a replica is lost, its nsqds stay listed
for a while, so that they can connect to another one. Topics for which an nsqd is tombstoned are
marked, and so are drained nsqds. The column NODE names an nsqd as 'topic tombstone' and 'drain'
take it.

A conflict means that nsqds on several machines have the same broadcast address and port. The table
shows only one of them, and so do all answers to consumers.`,
		Example: `  lookupctl nodes
  lookupctl -o json nodes | jq -r '.producers[] | select(.topics == []) | .node'   # nsqds without topics`,
		RunE: p.online(p.nodes),
	}
}

func (p *program) topics(ctx context.Context, _ []string) error {
	topics, err := p.client.topics(ctx, "")
	if err != nil {
		return err
	}
	return p.show(Topics{topics}, func(pg *page) { pg.lines(topics) })
}

func (p *program) channels(ctx context.Context, args []string) error {
	channels, err := p.client.channels(ctx, args[0], "")
	if err != nil {
		return err
	}
	return p.show(Channels{args[0], channels}, func(pg *page) { pg.lines(channels) })
}

func (p *program) lookup(ctx context.Context, args []string) error {
	l, err := p.client.lookup(ctx, args[0])
	if err != nil {
		return err
	}
	return p.show(l, func(pg *page) {
		pg.table([][]cell{{{"Topic", bold}, {l.Topic, plain}},
			{{"Channels", bold}, {orDash(strings.Join(l.Channels, ", ")), plain}}})
		pg.line("")
		rows := [][]cell{head(producerHead()...)}
		for _, n := range l.Producers {
			rows = append(rows, cells(producerRow(n)...))
		}
		pg.table(rows)
	})
}

func (p *program) nodes(ctx context.Context, _ []string) error {
	nodes, err := p.client.nodes(ctx, "")
	if err != nil {
		return err
	}
	conflicts := []api.Conflict{}
	// nsqlookupd has no status route, so an error here is not a failure.
	if s, err := p.client.status(ctx); err == nil && s.Registry.Conflicts != nil {
		conflicts = s.Registry.Conflicts
	}
	drained := append([]api.Drained{}, p.client.drained(ctx)...)
	return p.show(Nodes{nodes, conflicts, drained}, func(pg *page) {
		rows := [][]cell{head(append(producerHead(), "TOPICS")...)}
		for _, n := range nodes {
			row := cells(append(producerRow(n.Producer), shownTopics(n.Topics))...)
			key := n.BroadcastAddress + ":" + strconv.Itoa(n.TCPPort)
			if slices.ContainsFunc(drained, func(d api.Drained) bool { return d.Producer == key }) {
				row[0] = cell{n.Node + " (drained)", bold}
			}
			if slices.ContainsFunc(conflicts, func(c api.Conflict) bool { return c.Producer == key }) {
				row[0] = cell{n.Node + " (conflict)", bad}
			}
			rows = append(rows, row)
		}
		pg.table(rows)
		for _, c := range conflicts {
			pg.line("")
			pg.line("Conflict: %s.", conflict(c))
		}
		for i, d := range drained {
			if i == 0 {
				pg.line("")
			}
			gone := ""
			if !slices.ContainsFunc(nodes, func(n Node) bool {
				return n.BroadcastAddress+":"+strconv.Itoa(n.TCPPort) == d.Producer
			}) {
				gone = ", which is not connected"
			}
			pg.line("Drained: %s%s (%s).", d.Node, gone, cmp.Or(d.Reason, "no reason given"))
		}
	})
}

func producerHead() []string {
	return []string{"NODE", "TCP PORT", "HOSTNAME", "VERSION", "ZONE", "REGION", "REMOTE ADDRESS"}
}

func producerRow(p Producer) []string {
	return []string{p.Node, strconv.Itoa(p.TCPPort), orDash(p.Hostname), orDash(p.Version),
		orDash(p.TopologyZone), orDash(p.TopologyRegion), orDash(p.RemoteAddress)}
}

// shownTopics lists the first five topics and counts the rest.
func shownTopics(topics []NodeTopic) string {
	var names []string
	for _, t := range topics {
		if t.Tombstoned {
			t.Name += " (tombstoned)"
		}
		names = append(names, t.Name)
	}
	return orDash(abbreviate(names, 5))
}

func (p *program) historyCommand() *cobra.Command {
	var follow bool
	var producer, kind string
	var limit int
	cmd := &cobra.Command{
		Use:   "history [TOPIC]",
		Short: "Show who changed what, and when",
		Long: `history shows the newest changes: which topics and channels were created and deleted and by whom,
which nsqds came and went, and through which replica. Every replica has the same history, with the
newest 1024 changes of each kind. Times are those of the leader's clock. With -o json it prints one
object per line. --kind takes one of these:

    ` + strings.Join(history.Kinds()[:5], ", ") + `,
    ` + strings.Join(history.Kinds()[5:10], ", ") + `,
    ` + strings.Join(history.Kinds()[10:15], ", ") + `,
    ` + strings.Join(history.Kinds()[15:], ", "),
		Example: `  lookupctl history orders              # who deleted this topic?
  lookupctl history --producer nsqd-3   # when did this nsqd go, and from which replica?
  lookupctl -o json history -f | jq -r 'select(.kind == "topic_deleted") | .topic'`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			if _, known := history.ParseKind(kind); kind != "" && !known {
				return usagef("--kind takes %s, not %q", strings.Join(history.Kinds(), ", "), kind)
			}
			if limit < 1 {
				return usagef("--limit takes 1 or more, not %d", limit)
			}
			query := params("topic", strings.Join(args, ""), "producer", producer, "kind", kind,
				"limit", strconv.Itoa(limit))
			if err := p.history(ctx, query, follow); ctx.Err() == nil {
				return err
			}
			return nil // Interrupting the command is the normal way to stop it.
		}),
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "go on with new changes until Ctrl-C")
	cmd.Flags().StringVar(&producer, "producer", "",
		"only changes of this `nsqd`: its broadcast address, or address:tcp_port")
	cmd.Flags().StringVar(&kind, "kind", "", "only changes of this `kind`, such as topic_deleted")
	cmd.Flags().IntVar(&limit, "limit", 50, "`number` of changes to begin with, the newest ones")
	return cmd
}

// history prints the records that match the query. If follow is true, it then prints new records
// until ctx is canceled.
func (p *program) history(ctx context.Context, query url.Values, follow bool) error {
	var answer api.History
	if err := p.client.get(ctx, historyPath, query, &answer); err != nil {
		return err
	}
	lost := false
	for {
		for _, r := range answer.Records {
			if err := p.show(r, func(pg *page) {
				pg.line("%s  %s", r.Time.Local().Format(time.DateTime), sentence(r))
			}); err != nil {
				return err
			}
		}
		if !follow {
			return nil
		}
		// Raise the limit to the size of the whole history, so that no record is skipped.
		query.Set("limit", strconv.Itoa(history.Kept*len(history.Kinds())))
		query.Set("index", strconv.FormatUint(answer.Index, 10))
		query.Set("wait", (p.client.timeout / 2).String())
		next := api.History{}
		err := p.client.get(ctx, historyPath, query, &next)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && !lost:
			p.note("%v; still trying", err)
		case err == nil && lost:
			p.note("%s answers now", p.client.serving())
		}
		if lost = err != nil; lost {
			answer.Records = nil
			_ = await.Sleep(ctx, p.pollEvery)
			continue
		}
		// After a failover, the new replica may be behind the previous one.
		next.Index = max(next.Index, answer.Index)
		answer = next
	}
}

// sentence describes a history record in words.
func sentence(r history.Record) string {
	what := "topic " + r.Topic
	if r.Channel != "" {
		what = "channel " + r.Channel + " of topic " + r.Topic
	}
	if r.Topic == history.AllTopics {
		what = "all topics"
	}
	nsqd := "nsqd " + r.Producer.String()
	text := map[history.Kind]string{
		history.TopicCreated:     what + " created" + requester(r),
		history.TopicDeleted:     what + " deleted" + requester(r),
		history.ChannelCreated:   what + " created" + requester(r),
		history.ChannelDeleted:   what + " deleted" + requester(r),
		history.Tombstoned:       nsqd + " tombstoned for " + what + requester(r),
		history.Unregistered:     nsqd + " no longer has " + what + ", said to " + r.Replica,
		history.NsqdConnected:    nsqd + " connected to " + r.Replica + " from " + r.Address,
		history.NsqdDisconnected: nsqd + " disconnected from " + r.Replica,
		history.NsqdCut:          nsqd + " was cut off from " + r.Replica + ", and stays listed for a while",
		history.NsqdExpired:      nsqd + " did not come back after it was cut off from " + r.Replica,
		history.NsqdSilent:       nsqd + " has fallen silent, says " + r.Replica,
		history.NsqdHeard:        nsqd + " is heard again by " + r.Replica,
		history.ReplicaStarted:   "replica " + r.Replica + " started",
		history.ReplicaLost:      "replica " + r.Replica + " lost",
		history.ReplicaBack:      "replica " + r.Replica + " back",
		history.NsqdDrained:      nsqd + " drained" + requester(r),
		history.NsqdUndrained:    nsqd + " takes new messages again, undone" + requester(r),
		history.TopicIdle:        what + " has no nsqd any more; the last one was " + r.Producer.String(),
	}[r.Kind]
	if text == "" {
		text = "a change that a newer lookupctl can show"
	}
	if r.Unlisted {
		text += "; it is not listed any more"
	}
	return text
}

// requester describes who requested a change and which replica received the request.
func requester(r history.Record) string {
	by := r.Address
	if r.Producer.Address != "" && r.Topic != "" && r.Kind != history.Tombstoned {
		by = "nsqd " + r.Producer.String()
	}
	if by == "" {
		by = r.Caller
	} else if r.Caller != "" {
		by += " (" + r.Caller + ")"
	}
	if by != "" {
		by = " by " + by
	}
	return by + " through " + r.Replica
}
