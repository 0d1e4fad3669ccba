package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/platform"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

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
			return usagef(
				"a snapshot is binary and cannot be written to a terminal; specify a file or redirect the output")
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

// fetch downloads a snapshot to w and verifies it as it arrives. The path argument is used only in
// the result.
func (p *program) fetch(ctx context.Context, path string, w io.Writer) (Saved, error) {
	saved := Saved{File: path}
	var n atomic.Int64
	defer p.progress(func() string { return "received " + humanBytes(n.Load()) })()
	err := p.client.download(ctx, "/cluster/snapshot", &n, func(body io.Reader) (err error) {
		saved.Snapshot, err = verifySnapshot(io.TeeReader(body, w))
		if errors.Is(err, snapfile.ErrDamaged) || errors.Is(err, snapfile.ErrNotSnapshot) ||
			errors.Is(err, snapfile.ErrTooNew) {
			return fmt.Errorf(
				"the downloaded file is not a valid snapshot: %w; try again, or choose another replica with --addr",
				err)
		}
		return err
	})
	saved.Bytes = n.Load()
	if err != nil {
		return saved, fmt.Errorf("save snapshot: %w", err)
	}
	return saved, nil
}
