package ctl

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
)

func (p *program) transferCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "transfer [NAME]",
		Short: "Transfer leadership to another replica",
		Long: `transfer hands leadership to the voter NAME, or to the most suitable voter if
you omit NAME. It takes well under a second. A leader that stops cleanly does
this by itself.`,
		Example: `  lookupctl transfer           # to the most suitable voter
  lookupctl transfer lookup2`,
		RunE: p.online(p.transfer),
	}
}

func (p *program) transfer(ctx context.Context, args []string) error {
	var t adminResponse
	if err := p.client.Do(ctx, http.MethodPost, "/cluster/transfer", client.Params("name", strings.Join(args, "")),
		&t); err != nil {
		return err
	}
	return p.out.Show(Transferred{t.Leader}, func(pg *output.Page) {
		pg.Line("%s is now the leader", output.OrDash(t.Leader))
	})
}
