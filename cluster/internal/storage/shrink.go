package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// isLoose reports whether LogFile has so many free pages that a start writes it anew.
func isLoose(size int64, entries int) bool { return size >= 32<<20 && size >= 4*int64(entries) }

// shrink compacts LogFile if most of it is free pages, because bbolt reuses these but never gives
// them back. entries is the size of its entries in bytes. The file keeps its owner, permissions and
// location, or stays as it is. After an error or a crash the old file is still there.
func (d *DataPath) shrink(entries int) error {
	path, err := platform.FollowLinks(d.Path(LogFile))
	if err != nil {
		return err
	}
	smaller := path + tempSuffix
	if err := os.RemoveAll(smaller); err != nil { // A crash may have left it.
		return err
	}
	info, err := os.Stat(path)
	if err != nil || !isLoose(info.Size(), entries) {
		return nil // The file may not exist yet.
	}
	f, err := d.createReplacement(path)
	if err != nil {
		return err
	}
	err = errors.Join(platform.CopyOwnerAndMode(f, path), f.Close())
	if err == nil {
		err = copyLog(path, smaller)
	}
	if err == nil {
		err = platform.Rename(smaller, path)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(smaller))
	}
	return d.sync(filepath.Dir(path))
}

// copyLog writes what the log at one path has to a new file.
func copyLog(from, to string) (err error) {
	old, err := bbolt.Open(from, 0o600, readOnly())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	smaller, err := bbolt.Open(to, 0o600, &bbolt.Options{
		NoSync:         true,
		NoFreelistSync: true,
		FreelistType:   bbolt.FreelistMapType,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, smaller.Close()) }()
	const atOnce = 1 << 20 // bytes in a transaction
	if err := bbolt.Compact(smaller, old, atOnce); err != nil {
		return fmt.Errorf("copy the log: %w", err)
	}
	return smaller.Sync()
}
