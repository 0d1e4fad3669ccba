package ctl

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/bytesize"
)

func (p *program) snapshotInspect() *cobra.Command {
	return &cobra.Command{
		Use:   "inspect FILE",
		Short: "Verify a snapshot file and summarize its contents",
		Long: `inspect verifies a snapshot file and summarizes its contents, without contacting
a replica. If FILE is -, it reads standard input.`,
		Example: `  lookupctl snapshot inspect registry.snap
  lookupctl -o json snapshot inspect registry.snap | jq -r .snapshot.taken_at`,
		RunE: p.offline(p.inspect),
	}
}

func (p *program) inspect(ctx context.Context, args []string) error {
	source, err := p.openSnapshot(args[0])
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	found, err := interruptible(ctx, func() (Saved, error) { return inspectSnapshot(args[0], source) })
	if err != nil {
		return err
	}
	return p.out.Show(found, func(pg *output.Page) {
		h := found.Snapshot
		pg.Fact("File", output.Plain, "%s, %s, verified", found.File, bytesize.Format(found.Bytes))
		pg.Fact("Format", output.Plain, "%d", h.Format)
		pg.Fact("Cluster", output.Plain, "%s", output.OrDash(h.ClusterID))
		pg.Fact("Index", output.Plain, "%d", h.Index)
		pg.Fact("Fingerprint", output.Plain, "%s", h.Fingerprint)
		pg.Fact("Taken", output.Plain, "%s, %s ago, by %s (version %s)",
			h.TakenAt.Format(time.RFC3339), output.HumanDuration(p.clock().Sub(h.TakenAt)), output.OrDash(h.TakenBy),
			output.OrDash(h.Version))
		if h.Unconfirmed {
			pg.Fact("Stale", output.Bad, "%s", p.staleness(h))
		}
		pg.Fact("Contents", output.Plain, "%s, %s, %s from %s",
			findings.Count(h.Topics, "topic"), findings.Count(h.Channels, "channel"),
			findings.Count(h.Producers, "producer"), findings.Count(h.Sessions, "session"))
		if n := len(found.Drained); n > 0 {
			pg.Fact("Drained", output.Plain, "%s; a restore drops drains, so repeat those that still apply:",
				findings.Count(n, "nsqd"))
		}
		for _, d := range found.Drained {
			pg.Line("  %s", p.drainAgain(d))
		}
	})
}
