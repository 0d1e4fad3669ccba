package ctl

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
)

func (p *program) topicsCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "topics",
		Short:   "List topics",
		Long:    "topics lists all topics, one per line.",
		Example: "  lookupctl topics | grep -c '#ephemeral$'   # count ephemeral topics",
		RunE:    p.online(p.topics),
	}
}

func (p *program) topics(ctx context.Context, _ []string) error {
	defer p.warnIfPartial()
	topics, err := p.client.Topics(ctx, "")
	if err != nil {
		return err
	}
	return p.out.Show(client.Topics{Topics: topics}, func(pg *output.Page) { pg.Lines(topics) })
}
