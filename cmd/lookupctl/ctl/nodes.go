package ctl

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func (p *program) nodesCommand() *cobra.Command {
	var offline bool
	cmd := &cobra.Command{
		Use:   "nodes",
		Short: "List nsqds and their topics",
		Long: `nodes lists all registered nsqds and their topics, and marks tombstoned topics
and drained nsqds. When a replica is lost, its nsqds stay listed for a grace
period, so that they can connect to another replica. Other commands accept the
name in the NODE column.

A conflict means that nsqds on different machines advertise the same broadcast
address and port. Only one of them appears in the table and in lookups.

--offline lists the nsqds that disconnected without being drained, and that
'lookupctl doctor' therefore reports. 'lookupctl drain --offline' retires them.`,
		Example: `  lookupctl nodes
  lookupctl nodes --offline
  lookupctl -o json nodes | jq -r '.producers[] | select(.topics == []) | .node'   # nsqds without topics`,
		RunE: p.online(func(ctx context.Context, _ []string) error {
			if offline {
				return p.listOffline(ctx)
			}
			return p.nodes(ctx)
		}),
	}
	cmd.Flags().BoolVar(&offline, "offline", false, "list the offline nsqds instead")
	return cmd
}

func (p *program) nodes(ctx context.Context) error {
	defer p.warnIfPartial()
	nodes, err := p.client.Nodes(ctx, "")
	if err != nil {
		return err
	}
	conflicts := []api.Conflict{}
	// nsqlookupd has no status route, so an error here is not a failure.
	if s, err := p.client.Status(ctx); err == nil && s.Registry.Conflicts != nil {
		conflicts = s.Registry.Conflicts
	}
	var registered api.Nsqds
	_ = p.client.Get(ctx, client.NsqdsPath, nil, &registered)
	drained := append([]api.Drained{}, registered.Drained...)
	return p.out.Show(Nodes{nodes, conflicts, drained}, func(pg *output.Page) {
		rows := [][]output.Cell{output.Head(append(producerHead(), "TOPICS")...)}
		connected, isDrained := make(map[string]bool), make(map[string]bool)
		for _, d := range drained {
			isDrained[d.Producer] = true
		}
		connections := nsqds.IndexConnections(registered.Nsqds)
		for _, n := range nodes {
			row := output.Cells(append(producerRow(n.Producer), summarizeTopics(n.Topics))...)
			// Drains and conflicts name an nsqd as it has announced itself.
			key := connections.Announced(n.Producer).DisplayName()
			connected[key] = true
			if isDrained[key] {
				row[0] = output.Bold.Cell(n.DisplayName() + " (drained)")
			}
			if slices.ContainsFunc(conflicts, func(c api.Conflict) bool { return c.Producer == key }) {
				row[0] = output.Bad.Cell(n.DisplayName() + " (conflict)")
			}
			rows = append(rows, row)
		}
		pg.Table(rows, optionalProducerColumns...)
		for _, c := range conflicts {
			pg.Line("")
			pg.Paragraph("Conflict: %s.", conflict(c))
		}
		for i, d := range drained {
			if i == 0 {
				pg.Line("")
			}
			gone := ""
			if !connected[d.Producer] {
				gone = ", not connected"
			}
			pg.Paragraph("Drained: %s%s (%s).", d.Producer, gone, cmp.Or(d.Reason, "no reason given"))
		}
	})
}

// optionalProducerColumns lists the columns to hide on a narrow terminal, least important first.
var optionalProducerColumns = []string{"REMOTE ADDRESS", "VERSION", "HOSTNAME", "REGION", "ZONE", "HTTP PORT"}

func producerHead() []string {
	return []string{"NODE", "HTTP PORT", "HOSTNAME", "VERSION", "ZONE", "REGION", "REMOTE ADDRESS"}
}

func producerRow(p client.Producer) []string {
	return []string{p.DisplayName(), strconv.Itoa(p.HTTPPort), output.OrDash(p.Hostname), output.OrDash(p.Version),
		output.OrDash(p.TopologyZone), output.OrDash(p.TopologyRegion), output.OrDash(p.RemoteAddress)}
}

// summarizeTopics lists the first five topics and counts the rest.
func summarizeTopics(topics []client.NodeTopic) string {
	var names []string
	for _, t := range topics {
		if t.Tombstoned {
			t.Name += " (tombstoned)"
		}
		names = append(names, t.Name)
	}
	return output.OrDash(output.Abbreviate(names, 5))
}

// conflict describes several nsqds that advertise the same address, and how to fix that.
func conflict(c api.Conflict) string {
	var machines []string
	for _, claim := range c.Claims {
		machines = append(machines,
			fmt.Sprintf("%s (%s, at %s)", output.OrDash(claim.Hostname), claim.RemoteAddress, claim.Replica))
	}
	return fmt.Sprintf(
		"the nsqds on %s advertise the same address %s, so consumers find only one of them; give each its own "+
			"-broadcast-address",
		strings.Join(machines, " and "), c.Producer)
}
