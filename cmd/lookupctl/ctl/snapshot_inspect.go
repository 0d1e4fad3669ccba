package ctl

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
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
	found, err := p.inspectFile(args[0])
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
		pg.fact("Contents", plain, "%s, %s, %s from %s",
			findings.Count(h.Topics, "topic"), findings.Count(h.Channels, "channel"),
			findings.Count(h.Producers, "producer"), findings.Count(h.Sessions, "session"))
	})
}

func (p *program) inspectFile(path string) (Saved, error) {
	source := p.stdin
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return Saved{}, fmt.Errorf("read snapshot: %w", err)
		}
		defer func() { _ = file.Close() }()
		source = file
	}
	var n atomic.Int64
	header, err := verifySnapshot(&progressReader{Reader: source, n: &n, moved: func() {}})
	if err != nil {
		return Saved{}, fmt.Errorf("read snapshot %s: %w", path, err)
	}
	return Saved{path, n.Load(), header}, nil
}

// verifySnapshot verifies a snapshot by reading r to the end, and returns its header.
func verifySnapshot(r io.Reader) (snapfile.Header, error) {
	f, err := snapfile.NewReader(r)
	if err != nil {
		return snapfile.Header{}, err
	}
	_, err = io.Copy(io.Discard, f)
	return f.Header, err
}
