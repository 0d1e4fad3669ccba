package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// restartCheck detects changes to the files of a running replica that would make its next start
// fail. The replica would not otherwise notice, because it keeps the files open or their content in
// memory.
type restartCheck struct {
	data *DataPath
	log  fs.FileInfo // LogFile at the time it was opened

	mu       sync.Mutex
	seen     map[string]bool // JSON files that have existed since startup
	verified fs.FileInfo     // state file of the last snapshot that passed verification
}

func newRestartCheck(d *DataPath) *restartCheck {
	log, _ := os.Stat(d.Path(LogFile)) // checkLog reports a failure.
	return &restartCheck{data: d, log: log, seen: make(map[string]bool)}
}

// CheckRestart returns a one-line error if this replica could not start from its data path again.
// It reads the small files each time, and a snapshot only when that has changed. It does not verify
// the pages of LogFile, which change while they are read. It is safe for concurrent use, and blocks
// as long as the disk does.
func (s *Stores) CheckRestart() error {
	c := s.restart
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, file := range []string{IdentityFile, StartsFile, KeysFile} {
		if err := c.checkJSON(file); err != nil {
			return describeFault(file, err)
		}
	}
	for _, file := range []string{LockFile, VotesFile} { // A start creates these if they are missing.
		if _, err := statWritable(c.data.Path(file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return describeFault(file, err)
		}
	}
	if err := c.checkLog(); err != nil {
		return err
	}
	newest := s.Snapshots.Newest()
	if err := c.checkSnapshot(newest); err != nil && newest == s.Snapshots.Newest() {
		return describeFault("the newest snapshot", err)
	}
	return nil
}

func (c *restartCheck) checkJSON(file string) error {
	_, err := readJSON(c.data.Path(file), new(json.RawMessage))
	if !errors.Is(err, fs.ErrNotExist) {
		c.seen[file] = true
		return err
	}
	// The other replicas would reject a replica that has lost its start history or its keys.
	if c.seen[file] || file == IdentityFile {
		return err
	}
	return nil
}

func (c *restartCheck) checkLog() error {
	info, err := statWritable(c.data.Path(LogFile))
	if err != nil {
		return describeFault(LogFile, err)
	}
	if !os.SameFile(info, c.log) {
		return fmt.Errorf("%s was replaced by another file", LogFile)
	}
	return nil
}

// checkSnapshot verifies the checksums of the snapshot that ends at the entry newest.
func (c *restartCheck) checkSnapshot(newest Entry) error {
	if newest.Index == 0 {
		return nil
	}
	dirs, err := c.data.snapshotDirs()
	if err != nil {
		return err
	}
	var found string
	for _, dir := range dirs {
		if name, ok := parseSnapshotName(dir); ok && name.term == newest.Term && name.index == newest.Index {
			found = filepath.Join(c.data.Path(SnapshotDir), dir)
		}
	}
	if found == "" {
		return fs.ErrNotExist
	}
	snapshot, err := readSnapshotMeta(found)
	if err != nil {
		return err
	}
	if err := snapshot.verifyMeta(); err != nil {
		return err
	}
	state, err := os.Stat(filepath.Join(found, snapshotState))
	if err != nil {
		return err
	}
	if old := c.verified; os.SameFile(state, old) && state.ModTime().Equal(old.ModTime()) &&
		state.Size() == old.Size() && state.Mode() == old.Mode() {
		return nil
	}
	if err := snapshot.readState(nil); err != nil {
		return err
	}
	c.verified = state
	return nil
}

// statWritable describes a file if this user may open it for writing.
func statWritable(path string) (fs.FileInfo, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return f.Stat()
}

// describeFault describes a file error without the file's path, which not every client may see.
func describeFault(file string, err error) error {
	var system *fs.PathError
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s was deleted or moved", file)
	case errors.As(err, &system):
		return fmt.Errorf("%s cannot be opened: %w", file, system.Err)
	}
	return fmt.Errorf("%s is corrupt (%w)", file, err)
}
