package ctl

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/findings"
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

func (p *program) inspect(_ context.Context, args []string) error {
	source, err := p.openSnapshot(args[0])
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	found, err := inspectSnapshot(args[0], source)
	if err != nil {
		return err
	}
	return p.show(found, func(pg *page) {
		h := found.Snapshot
		pg.fact("File", plain, "%s, %s, verified", found.File, humanBytes(found.Bytes))
		pg.fact("Format", plain, "%d", h.Format)
		pg.fact("Cluster", plain, "%s", orDash(h.ClusterID))
		pg.fact("Index", plain, "%d", h.Index)
		pg.fact("Fingerprint", plain, "%s", h.Fingerprint)
		pg.fact("Taken", plain, "%s, %s ago, by %s (version %s)",
			h.TakenAt.Format(time.RFC3339), humanDuration(p.clock().Sub(h.TakenAt)), orDash(h.TakenBy),
			orDash(h.Version))
		if h.Unconfirmed {
			pg.fact("Stale", bad, "%s", p.staleness(h))
		}
		pg.fact("Contents", plain, "%s, %s, %s from %s",
			findings.Count(h.Topics, "topic"), findings.Count(h.Channels, "channel"),
			findings.Count(h.Producers, "producer"), findings.Count(h.Sessions, "session"))
	})
}
