package ctl

import (
	"context"

	"github.com/spf13/cobra"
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
	topics, err := p.client.topics(ctx, "")
	if err != nil {
		return err
	}
	return p.show(Topics{topics}, func(pg *page) { pg.lines(topics) })
}
