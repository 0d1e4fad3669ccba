package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// isLoose reports whether LogFile has enough free pages to be worth compacting at startup.
// entryBytes is the total size of the log's entries in bytes.
func isLoose(size int64, entryBytes int) bool { return size >= 32<<20 && size >= 4*int64(entryBytes) }

// shrink compacts LogFile if it consists mostly of free pages, which bbolt reuses but never
// releases. entryBytes is the total size of the log's entries in bytes. The file keeps its owner,
// permissions and location. An error or a crash leaves the old file in place.
func (d *DataPath) shrink(entryBytes int) error {
	path, err := platform.FollowLinks(d.Path(LogFile))
	if err != nil {
		return err
	}
	smaller := path + tempSuffix
	// Remove any temporary copy that a crash has left behind.
	if err := os.RemoveAll(smaller); err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil || !isLoose(info.Size(), entryBytes) {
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

// copyLog copies the content of a bbolt file to a new, compact file.
func copyLog(from, to string) (err error) {
	defer catchFaults(&err)()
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
	// maxTxSize bounds the bytes that are copied in one transaction.
	const maxTxSize = 1 << 20
	if err := bbolt.Compact(smaller, old, maxTxSize); err != nil {
		return fmt.Errorf("copy the log: %w", err)
	}
	return smaller.Sync()
}
