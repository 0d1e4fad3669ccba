package ctl

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/version"
)

func (p *program) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Show the lookupctl version",
		Long: `version prints the version of lookupctl. To see the versions of the replicas,
run 'lookupctl members'.`,
		Example: "  lookupctl version",
		RunE: p.offline(func(context.Context, []string) error {
			return p.out.Show(Version{version.Binary}, func(pg *output.Page) {
				pg.Line("%s", version.String("lookupctl"))
			})
		}),
	}
}
