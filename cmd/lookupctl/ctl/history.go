package ctl

import (
	"cmp"
	"context"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

func (p *program) historyCommand() *cobra.Command {
	var follow bool
	var producer, kind string
	var limit int
	cmd := &cobra.Command{
		Use:   "history [TOPIC]",
		Short: "Show who changed what, and when",
		Long: `history shows recent changes: who created and deleted topics and channels, which
nsqds connected and disconnected, and on which replica. Every replica keeps the
same history, with the latest 1024 changes of each kind. Timestamps come from
the leader's clock. Each deletion is followed by the command that undoes it.
With -o json, history prints one object per line.

--kind accepts these values:

    ` + strings.Join(output.Wrap(strings.Join(history.Kinds(), ", "), 76), "\n    "),
		Example: `  lookupctl history orders              # who deleted this topic?
  lookupctl history --producer nsqd-3   # when did this nsqd disconnect?
  lookupctl -o json history -f | jq -r 'select(.kind == "topic_deleted") | .topic'`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			if _, known := history.ParseKind(kind); kind != "" && !known {
				return usagef("--kind must be one of %s, not %q", strings.Join(history.Kinds(), ", "), kind)
			}
			if limit < 1 {
				return usagef("--limit must be at least 1, not %d", limit)
			}
			query := client.Params("topic", strings.Join(args, ""), "producer", producer, "kind", kind,
				"limit", strconv.Itoa(limit))
			if err := p.history(ctx, query, follow); ctx.Err() == nil {
				return err
			}
			return nil // Interrupting the command is the normal way to stop it.
		}),
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new changes until Ctrl-C")
	cmd.Flags().StringVar(&producer, "producer", "",
		"show only changes to this `nsqd`, given as host or host:port")
	cmd.Flags().StringVar(&kind, "kind", "", "show only changes of this `kind`, such as topic_deleted")
	cmd.Flags().IntVar(&limit, "limit", 50, "`number` of recent changes to show")
	return cmd
}

// history prints the records that match the query. If follow is true, it then prints new records
// until ctx is canceled.
func (p *program) history(ctx context.Context, query url.Values, follow bool) error {
	var response api.History
	if err := p.client.Get(ctx, client.HistoryPath, query, &response); err != nil {
		return err
	}
	lost := false
	for {
		for _, r := range response.Records {
			if err := p.out.Show(r, func(pg *output.Page) {
				pg.Line("%s  %s", r.Time.Local().Format(time.DateTime), describeRecord(r)+p.howToUndo(r))
			}); err != nil {
				return err
			}
		}
		if !follow {
			return nil
		}
		// Raise the limit to the size of the whole history, so that no record is skipped.
		query.Set("limit", strconv.Itoa(history.MaxRecords))
		query.Set("index", strconv.FormatUint(response.Index, 10))
		query.Set("wait", (p.client.Timeout / 2).String())
		next := api.History{}
		err := p.client.Get(ctx, client.HistoryPath, query, &next)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && !lost:
			p.out.Note("%v; retrying", err)
		case err == nil && lost:
			p.out.Note("connected to %s", p.client.Serving())
		}
		if lost = err != nil; lost {
			response.Records = nil
			_ = await.Sleep(ctx, p.pollEvery)
			continue
		}
		// After a failover, the new replica may be behind the previous one.
		next.Index = max(next.Index, response.Index)
		response = next
	}
}

// howToUndo returns a suffix that offers the command to undo the deletion of a durable topic or
// channel. For any other record, the result is empty.
func (p *program) howToUndo(r history.Record) string {
	if !r.Deletion() || strings.HasSuffix(cmp.Or(r.Channel, r.Topic), "#ephemeral") {
		return ""
	}
	command := findings.Undelete(r.Topic, r.Channel, "--index", strconv.FormatUint(r.Index, 10))
	return "; to undo: " + p.pastable(command)
}

// describeRecord describes a history record in words.
func describeRecord(r history.Record) string {
	what := api.RegistryName{Topic: r.Topic, Channel: r.Channel}.String()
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
		history.Unregistered:     nsqd + " unregistered " + what + " via " + r.Replica,
		history.NsqdConnected:    nsqd + " connected to " + r.Replica + " from " + r.Address,
		history.NsqdDisconnected: nsqd + " disconnected from " + r.Replica,
		history.NsqdCut: nsqd + " lost its connection to " + r.Replica +
			" and stays listed for the grace period",
		history.NsqdExpired:    nsqd + " did not reconnect after losing its connection to " + r.Replica,
		history.NsqdSilent:     nsqd + " stopped sending heartbeats to " + r.Replica,
		history.NsqdResumed:    nsqd + " resumed sending heartbeats to " + r.Replica,
		history.ReplicaStarted: "replica " + r.Replica + " started",
		history.ReplicaLost:    "replica " + r.Replica + " went down",
		history.ReplicaBack:    "replica " + r.Replica + " came back",
		history.NsqdDrained:    nsqd + " drained" + requester(r),
		history.NsqdUndrained:  nsqd + " undrained" + requester(r),
		history.TopicIdle:      what + " lost its last nsqd, " + r.Producer.String(),
	}[r.Kind]
	text = cmp.Or(text, "unknown kind of change; upgrade lookupctl to display it")
	if r.Unlisted {
		text += "; no longer listed"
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
	return by + " via " + r.Replica
}
