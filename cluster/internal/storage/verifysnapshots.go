package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// verifySnapshots verifies the checksums and the content of the newest snapshot, and returns that
// snapshot. The result is nil if there is no snapshot.
func (d *DataPath) verifySnapshots() (*snapshotFiles, error) {
	newest, err := d.newestSnapshot()
	if err != nil || newest == nil {
		return nil, err
	}
	err = newest.readState(func(state io.Reader) error { return CheckSnapshot(state, newest.Index) })
	if errors.Is(err, fsm.ErrTooNew) {
		return nil, DataError(d.Dir, "snapshot %s: %w", newest.ID, err)
	}
	if err = cmp.Or(err, newest.verifyMeta()); err != nil {
		return nil, d.Damaged("snapshot "+newest.ID, err)
	}
	return newest, nil
}

// newestSnapshot returns the snapshot that the library will restore, or nil if there is none.
// newestSnapshot returns an error if damaged metadata would make the library choose the wrong
// snapshot.
func (d *DataPath) newestSnapshot() (*snapshotFiles, error) {
	dirs, err := d.snapshotDirs()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var newest *snapshotFiles
	var newestName snapshotName
	var known []string
	for _, dir := range dirs {
		s, err := readSnapshotMeta(filepath.Join(d.Path(SnapshotDir), dir))
		if err != nil || strings.HasSuffix(dir, tempSuffix) {
			// The library also skips this snapshot.
			continue
		}
		name, ok := parseSnapshotName(s.ID)
		if !ok || name.term != s.Term || name.index != s.Index {
			return nil, d.Damaged("snapshot "+dir, errors.New("its meta.json does not match its name"))
		}
		known = append(known, s.ID)
		if newest == nil || name.compare(newestName) > 0 {
			newest, newestName = s, name
			s.dir = filepath.Join(d.Path(SnapshotDir), s.ID) // The library opens a snapshot by its ID.
		}
	}
	if hidden := hiddenSnapshot(dirs, known); hidden != "" {
		if _, err = readSnapshotMeta(filepath.Join(d.Path(SnapshotDir), hidden)); !unreachable(err) {
			err = errors.New("its meta.json cannot be read")
		}
		return nil, d.Damaged("snapshot "+hidden, err)
	}
	return newest, nil
}

// CheckSnapshot reads a snapshot to its end, and returns an error unless the registry can be
// restored from it. lastIndex is the index of the last entry that the snapshot covers.
func CheckSnapshot(from io.Reader, lastIndex uint64) error {
	registry := fsm.New()
	if err := registry.Restore(from); err != nil {
		return err
	}
	if covers := registry.State().Index(); covers > lastIndex {
		return fmt.Errorf("it holds entry %d", covers)
	}
	return nil
}

// snapshotDirs returns the names of the directories in SnapshotDir, including incomplete snapshots.
func (d *DataPath) snapshotDirs() ([]string, error) {
	entries, err := os.ReadDir(d.Path(SnapshotDir))
	// Windows reports a file in the place of a directory as a missing path.
	if errors.Is(err, fs.ErrNotExist) && isMisplaced(d.Dir, err) {
		err = &fs.PathError{Op: "open", Path: d.Path(SnapshotDir), Err: errors.New("not a directory")}
	}
	if err != nil {
		return nil, DataError(d.Dir, "cannot read %s: %w: %s", SnapshotDir, err, CheckDisk)
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// snapshotName is the parsed name of a snapshot's directory. The library orders snapshots by these
// fields.
type snapshotName struct{ term, index, made uint64 }

// parseSnapshotName parses a directory name, and returns false unless it names a complete snapshot.
func parseSnapshotName(dir string) (n snapshotName, ok bool) {
	parts := strings.Split(dir, "-")
	if len(parts) != 3 {
		return n, false
	}
	if _, err := time.Parse(time.DateOnly, dir); err == nil { // Operators name their directories by date.
		return n, false
	}
	for i, to := range []*uint64{&n.term, &n.index, &n.made} {
		var err error
		if *to, err = strconv.ParseUint(parts[i], 10, 64); err != nil {
			return n, false
		}
	}
	return n, true
}

// compare returns a positive number if n is newer than o.
func (n snapshotName) compare(o snapshotName) int {
	return cmp.Or(cmp.Compare(n.term, o.term), cmp.Compare(n.index, o.index), cmp.Compare(n.made, o.made))
}

// hiddenSnapshot returns a snapshot directory that is newer than all readable snapshots, or "" if
// there is none. The library would silently skip that directory because its meta.json is
// unreadable. Older unreadable directories are harmless leftovers of deleted snapshots.
func hiddenSnapshot(dirs, known []string) string {
	newest, all := snapshotName{}, make(map[string]bool)
	for _, k := range known {
		all[k] = true
		if n, ok := parseSnapshotName(k); ok && n.compare(newest) > 0 {
			newest = n
		}
	}
	for _, f := range dirs {
		if n, ok := parseSnapshotName(f); ok && !all[f] && n.compare(newest) > 0 {
			return f
		}
	}
	return ""
}
