package ctl

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
)

func (p *program) channelsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "channels TOPIC",
		Short: "List the channels of a topic",
		Long: `channels lists the channels of a topic, one per line. It prints nothing if the
topic does not exist.`,
		Example: "  lookupctl channels greetings",
		RunE:    p.online(p.channels),
	}
}

func (p *program) channels(ctx context.Context, args []string) error {
	channels, err := p.client.Channels(ctx, args[0], "")
	if err != nil {
		return err
	}
	return p.out.Show(client.Channels{Topic: args[0], Channels: channels}, func(pg *output.Page) { pg.Lines(channels) })
}
