//go:build unix

package storage_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
)

func checkMode(t *testing.T, path string, want fs.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if got := info.Mode().Perm(); got != want {
		t.Errorf("%s has the mode %o, want %o", path, got, want)
	}
}

func TestOpenDataPathBecomesPrivate(t *testing.T) {
	for name, c := range map[string]struct {
		change               func(dir string) error
		dir, snapshots, lock fs.FileMode
	}{
		"dedicated": {func(string) error { return nil }, 0o700, 0o700, 0o600},
		"shared with an nsqd": {func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "nsqd.dat"), nil, 0o600)
		}, 0o755, 0o700, 0o600},
		"writable by a group": {func(dir string) error { return os.Chmod(dir, 0o775) }, 0o775, 0o700, 0o600},
		"shared through a group": {func(dir string) error {
			return os.Chmod(filepath.Join(dir, storage.LogFile), 0o660)
		}, 0o750, 0o750, 0o640},
	} {
		t.Run(name, func(t *testing.T) {
			dir := compacted(t)
			snapshots, lock := filepath.Join(dir, storage.SnapshotDir), filepath.Join(dir, storage.LockFile)
			if err := errors.Join(os.Chmod(dir, 0o755), os.Chmod(snapshots, 0o755), os.Chmod(lock, 0o644),
				c.change(dir), start(dir)); err != nil {
				t.Fatal(err)
			}
			checkMode(t, dir, c.dir)
			checkMode(t, snapshots, c.snapshots)
			checkMode(t, lock, c.lock)
		})
	}
}

func TestSnapshotsBehindALinkArePrivate(t *testing.T) {
	dir, shared := storagetest.New(t), t.TempDir()
	link := filepath.Join(dir, storage.SnapshotDir)
	if err := errors.Join(os.Chmod(shared, 0o755), os.RemoveAll(link), os.Symlink(shared, link)); err != nil {
		t.Fatal(err)
	}
	storagetest.Snapshot(t, dir, 1)
	snapshot, notes := onlySnapshot(t, dir), filepath.Join(shared, "notes")
	checkMode(t, snapshot, 0o700)

	if err := errors.Join(os.Chmod(snapshot, 0o755), os.Mkdir(notes, 0o700), os.Chmod(notes, 0o755),
		start(dir)); err != nil {
		t.Fatal(err)
	}
	checkMode(t, snapshot, 0o700)
	checkMode(t, shared, 0o755)
	checkMode(t, notes, 0o755)
}
