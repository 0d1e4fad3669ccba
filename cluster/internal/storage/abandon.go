package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// Abandon marks a closed data path so that the replica starts with no data next time. Abandon first
// copies the data to a subdirectory, and returns that subdirectory. The copy is itself a valid data
// path.
func Abandon(h host.Host, dir string) (kept string, err error) {
	d, err := OpenDataPathOn(h, dir, "", false)
	if err != nil {
		return "", err
	}
	defer d.Close()
	kept = fmt.Sprintf("abandoned-%.8s", d.Identity().Cluster)
	if err := d.copyTo(kept); err != nil {
		return "", DataError(dir, "cannot be copied to %s: %w: %s", kept, err, CheckDisk)
	}
	return d.Path(kept), d.Enter(Leaving, func(me *Identity) {
		me.GivenAddrs = nil
		me.Peers = nil
	})
}

// copyTo makes a durable copy of the identity, the log and the newest snapshot in the named
// subdirectory. The copy replaces anything that was there.
func (d *DataPath) copyTo(name string) error {
	files := []string{IdentityFile, StartsFile, KeysFile, LogFile, VotesFile}
	dirs := []string{"."}
	snapshot, err := d.newestSnapshot()
	if err != nil {
		return err
	}
	if snapshot != nil {
		dir := filepath.Join(SnapshotDir, snapshot.ID)
		dirs = append(dirs, SnapshotDir, dir)
		files = append(files, filepath.Join(dir, snapshotMeta), filepath.Join(dir, snapshotState))
	}
	err = os.RemoveAll(d.Path(name))
	for _, dir := range dirs {
		err = errors.Join(err, os.Mkdir(filepath.Join(d.Path(name), dir), 0o700))
	}
	for _, file := range files {
		if err == nil {
			err = d.copyFile(d.Path(file), filepath.Join(d.Path(name), file))
		}
	}
	for _, dir := range dirs {
		if err == nil {
			err = d.sync(filepath.Join(d.Path(name), dir))
		}
	}
	return err
}

// copyFile copies a file and syncs the copy. If the source does not exist, copyFile does nothing.
func (d *DataPath) copyFile(from, to string) error {
	source, err := os.Open(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, d.fsync(target), target.Close())
}
