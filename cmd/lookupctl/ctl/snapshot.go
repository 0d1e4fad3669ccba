package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/platform"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

const (
	restorePath = "/cluster/restore"
	previewPath = "/cluster/restore/preview"
)

func (p *program) snapshotCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Back up and restore the registry",
		Long: `snapshot saves the cluster's topics, channels and registrations to a file, and
restores topics and channels from such a file. Every command verifies the whole
file. Transfers can take as long as they need, because --timeout limits only the
time without progress.`,
		Example: `  lookupctl snapshot save registry.snap
  lookupctl snapshot inspect registry.snap
  lookupctl snapshot restore registry.snap`,
	}
	cmd.AddCommand(p.snapshotSave(), p.snapshotRestore(), p.snapshotInspect())
	return cmd
}

func (p *program) snapshotSave() *cobra.Command {
	var force bool
	var keep int
	cmd := &cobra.Command{
		Use:   "save FILE",
		Short: "Save the registry to a file",
		Long: `save writes the registry to FILE, or to standard output if FILE is -. FILE
appears only once it is complete, verified and synced to disk. An existing file
is overwritten only with --force.

With --keep N, FILE is a directory. The snapshot is saved there as registry-<UTC
time>.snap, and then all but the newest N files with such a name are deleted. A
failed save deletes nothing.`,
		Example: `  lookupctl snapshot save registry.snap
  lookupctl snapshot save --keep 168 /var/backups/nsq   # a week of hourly backups
  lookupctl snapshot save - | ssh backup 'cat > registry.snap'   # without a local file`,
	}
	cmd.RunE = p.online(func(ctx context.Context, args []string) error {
		if cmd.Flags().Changed("keep") {
			return p.saveAndPrune(ctx, args[0], keep, force)
		}
		return p.save(ctx, args[0], force)
	})
	cmd.Flags().IntVar(&keep, "keep", 0, "save into the directory FILE, and keep only the newest `N` snapshots there")
	cmd.Flags().BoolVar(&force, "force", false, "overwrite an existing file")
	return cmd
}

func (p *program) save(ctx context.Context, path string, force bool) error {
	if path == "-" {
		if isTerminal(p.stdout) {
			return usagef("a snapshot is binary and cannot be written to a terminal; specify a file or redirect the output")
		}
		saved, err := p.fetch(ctx, path, p.stdout)
		if err == nil {
			p.note("saved %s at index %d", humanBytes(saved.Bytes), saved.Snapshot.Index)
		}
		return err
	}
	if err := checkFileIsNew(path, force); err != nil {
		return err
	}
	target, err := platform.FollowLinks(path)
	if err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	temp, err := os.CreateTemp(filepath.Dir(target), "."+filepath.Base(target)+".*")
	if err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	// After a successful rename, there is nothing left to remove.
	defer func() { _ = os.Remove(temp.Name()) }()
	if err := platform.CopyOwnerAndMode(temp, target); err != nil {
		p.note("lookupctl: warning: cannot preserve the owner or mode of %s: %v", path, err)
	}
	saved, err := p.fetch(ctx, path, temp)
	if err := errors.Join(err, temp.Sync(), temp.Close()); err != nil {
		return err
	}
	// Check again, because the file may have appeared during the download.
	if err := checkFileIsNew(path, force); err != nil {
		return err
	}
	if err := os.Rename(temp.Name(), target); err != nil {
		return err
	}
	if err := syncDir(filepath.Dir(target)); err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	return p.show(saved, func(pg *page) {
		h := saved.Snapshot
		pg.line("saved %s: %s, %s, %s",
			path, humanBytes(saved.Bytes), findings.Count(h.Topics, "topic"), findings.Count(h.Channels, "channel"))
		pg.line("index %d, fingerprint %s, cluster %s", h.Index, h.Fingerprint, orDash(h.ClusterID))
	})
}

// checkFileIsNew returns an error if the file exists and may not be overwritten.
func checkFileIsNew(path string, force bool) error {
	if _, err := os.Lstat(path); err == nil && !force {
		return fmt.Errorf("%s already exists; choose another file or overwrite it with --force", path)
	}
	return nil
}

// syncDir flushes the entries of a directory to disk.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(platform.Sync(d), d.Close())
}

// fetch downloads a snapshot to w and verifies it as it arrives. path is only used in the result.
func (p *program) fetch(ctx context.Context, path string, w io.Writer) (Saved, error) {
	saved := Saved{File: path}
	var n atomic.Int64
	defer p.progress(func() string { return "received " + humanBytes(n.Load()) })()
	err := p.client.download(ctx, "/cluster/snapshot", &n, func(body io.Reader) (err error) {
		saved.Snapshot, err = check(io.TeeReader(body, w))
		if errors.Is(err, snapfile.ErrDamaged) || errors.Is(err, snapfile.ErrNotSnapshot) ||
			errors.Is(err, snapfile.ErrTooNew) {
			return fmt.Errorf(
				"the downloaded file is not a valid snapshot: %w; try again, or choose another replica with --addr", err)
		}
		return err
	})
	saved.Bytes = n.Load()
	if err != nil {
		return saved, fmt.Errorf("save snapshot: %w", err)
	}
	return saved, nil
}

// check verifies a snapshot by reading r to the end, and returns its header.
func check(r io.Reader) (snapfile.Header, error) {
	f, err := snapfile.NewReader(r)
	if err != nil {
		return snapfile.Header{}, err
	}
	_, err = io.Copy(io.Discard, f)
	return f.Header, err
}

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
	header, err := check(&progressReader{Reader: source, n: &n, moved: func() {}})
	if err != nil {
		return Saved{}, fmt.Errorf("read snapshot %s: %w", path, err)
	}
	return Saved{path, n.Load(), header}, nil
}

func (p *program) snapshotRestore() *cobra.Command {
	var force, dryRun bool
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore topics and channels from a snapshot file",
		Long: `restore makes the cluster's topics and channels match a snapshot. It creates the
missing ones, and deletes and lists the ones that are not in the file, unless an
nsqd has them. Connected nsqds that still have a restored topic reappear in its
lookups without a restart.

A restore ignores -max-topics and -max-channels-per-topic, but warns if the
result exceeds them. The file is verified before it is sent, and again by the
replica. Restoring a snapshot from a different cluster requires --force.`,
		Example: `  lookupctl snapshot restore --dry-run registry.snap                   # preview the changes
  lookupctl snapshot restore registry.snap
  lookupctl --addr newcluster snapshot restore --force registry.snap   # into another cluster`,
		RunE: p.online(func(ctx context.Context, args []string) error {
			return p.restore(ctx, args[0], force, dryRun)
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "accept a snapshot from a different cluster")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would change without changing anything")
	return cmd
}

func (p *program) restore(ctx context.Context, path string, force, dryRun bool) error {
	if path == "-" {
		return usagef("snapshot restore reads its file twice, so it cannot read standard input")
	}
	found, err := p.inspectFile(path)
	if err != nil {
		return err
	}
	route, waiting := restorePath, "sent, waiting for the commit"
	if dryRun {
		route, waiting = previewPath, "sent, waiting for the comparison"
	}
	var sent atomic.Int64
	stop := p.progress(func() string {
		if sent.Load() >= found.Bytes {
			return waiting
		}
		return fmt.Sprintf("sent %s of %s", humanBytes(sent.Load()), humanBytes(found.Bytes))
	})
	var done api.RestoreReport
	c := p.client.forReplicas(p.flags.longTimeout, p.client.addrs...)
	err = c.upload(ctx, route, params("force", forced(force)), path, &sent, &done)
	stop()
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	for _, limit := range done.OverLimits {
		p.note("lookupctl: warning: %s; new ones are rejected until you raise the limit or delete some", limit)
	}
	return p.show(done, func(pg *page) { showRestore(pg, found, done) })
}

func showRestore(pg *page, file Saved, done api.RestoreReport) {
	for _, name := range done.Removed {
		if name.Channel == "" {
			pg.line("- topic %s", name.Topic)
		} else {
			pg.line("- channel %s of topic %s", name.Channel, name.Topic)
		}
	}
	taken := fmt.Sprintf("taken %s by %s", file.Snapshot.TakenAt.Format(time.RFC3339), orDash(file.Snapshot.TakenBy))
	if done.DryRun {
		pg.line("dry run of %s, %s; nothing was changed", file.File, taken)
	} else {
		pg.line("restored %s, %s; the registry is at index %d", file.File, taken, done.Index)
	}
	row := func(what string, created, removed, kept int) []cell {
		return cells(what, strconv.Itoa(created), strconv.Itoa(removed), strconv.Itoa(kept))
	}
	pg.table([][]cell{
		head("", "CREATED", "REMOVED", "KEPT"),
		row("topics", done.TopicsCreated, done.TopicsRemoved, done.TopicsKept),
		row("channels", done.ChannelsCreated, done.ChannelsRemoved, done.ChannelsKept),
	})
	if done.TopicsKept+done.ChannelsKept > 0 {
		pg.line("kept: not in the file, but held by live nsqds")
	}
}

// A snapshot can be arbitrarily large, so transfers have an idle timeout instead of a deadline.

// withIdleTimeout returns a context that is canceled once moved has not been called for idle.
func withIdleTimeout(ctx context.Context, idle time.Duration) (_ context.Context, moved func(), stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(idle, func() { cancel(fmt.Errorf("no progress for %s", idle)) })
	return ctx, func() { timer.Reset(idle) }, func() {
		timer.Stop()
		cancel(nil)
	}
}

// progressReader adds the number of bytes read to n, and calls moved after each read that makes
// progress.
type progressReader struct {
	io.Reader
	n     *atomic.Int64
	moved func()
	err   error // last read error other than io.EOF
}

func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if n > 0 {
		r.n.Add(int64(n))
		r.moved()
	}
	if err != nil && !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}

// download requests path and passes the response body to take. Once a response has started,
// download does not fail over, because take may already have consumed part of it.
func (c *client) download(ctx context.Context, path string, n *atomic.Int64, take func(io.Reader) error) error {
	var taken error
	err := c.tryEach(ctx, http.MethodGet, path, func(base string) error {
		ctx, moved, stop := withIdleTimeout(ctx, c.timeout)
		defer stop()
		resp, err := c.open(ctx, http.MethodGet, base, path, nil, nil)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		body := &progressReader{Reader: resp.Body, n: n, moved: moved}
		taken = take(body)
		if body.err != nil {
			taken = noAnswerOf(ctx, base, body.err)
		}
		return nil
	})
	return cmp.Or(err, taken)
}

// upload POSTs the named file, counts the bytes in sent, and decodes the response. It fails if the
// transfer makes no progress for c.timeout.
func (c *client) upload(
	ctx context.Context,
	path string,
	query url.Values,
	name string,
	sent *atomic.Int64,
	into any,
) error {
	return c.tryEach(ctx, http.MethodPost, path, func(base string) error {
		ctx, moved, stop := withIdleTimeout(ctx, c.timeout)
		defer stop()
		file, err := os.Open(name)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		info, err := file.Stat()
		if err != nil {
			return err
		}
		sent.Store(0)
		return c.exchange(ctx, http.MethodPost, base, path, query, func(r *http.Request) {
			// The deferred call above closes the file, so the transport must not.
			r.Body = io.NopCloser(&progressReader{Reader: file, n: sent, moved: moved})
			r.ContentLength = info.Size()
			r.Header.Set("Content-Type", "application/octet-stream")
			// Let the replica reject the request before the body is sent.
			r.Header.Set("Expect", "100-continue")
		}, into)
	})
}
