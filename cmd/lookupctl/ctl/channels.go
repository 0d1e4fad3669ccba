package ctl

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func (p *program) channelsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "channels TOPIC",
		Short: "List the channels of a topic",
		Long: `channels lists the channels of a topic. It prints nothing if the topic does not
exist.

On a terminal and with -o json, it also shows each channel's declaration. Every
nsqd of the topic gets a declared channel. A declaration is suspended once an
nsqd deletes the channel, and 'lookupctl channel create' renews it. In a pipe,
channels prints only the names, one per line.`,
		Example: "  lookupctl channels greetings",
		RunE:    p.online(p.channels),
	}
}

func (p *program) channels(ctx context.Context, args []string) error {
	names, err := p.client.Channels(ctx, args[0], "")
	if err != nil {
		return err
	}
	found := client.Channels{Topic: args[0], Channels: names}
	if showsStates := p.out.JSON || p.out.Width > 0; showsStates && len(names) > 0 {
		if found.States, err = p.client.ChannelStates(ctx, args[0], ""); err != nil && !client.IsUnavailableRoute(err) {
			return err
		}
	}
	return p.out.Show(found, func(pg *output.Page) {
		if len(found.States) == 0 || found.Topic == "*" {
			pg.Lines(names)
		} else {
			showChannelStates(pg, found.States)
		}
	})
}

func showChannelStates(pg *output.Page, states []api.ChannelState) {
	rows := [][]output.Cell{output.Head("CHANNEL", "DECLARATION", "NSQDS", "DELETED ON")}
	for _, c := range states {
		droppers := strings.Join(c.DroppedBy, ", ")
		if c.DroppedByMore {
			droppers = strings.TrimPrefix(droppers+", others", ", ")
		}
		rows = append(rows,
			output.Cells(c.Channel, string(c.Declaration), strconv.Itoa(c.Nsqds), output.OrDash(droppers)))
	}
	pg.Table(rows)
}
