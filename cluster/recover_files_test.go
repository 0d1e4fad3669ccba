//go:build unix

package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/cluster/recovery"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// looseDataPath returns a data path whose log the next start compacts. Like a partial copy, it
// lacks the files that a start creates by itself.
func looseDataPath(t *testing.T) string {
	t.Helper()
	dir := storagetest.New(t)
	if err := errors.Join(
		os.Truncate(filepath.Join(dir, storage.LogFile), 32<<20),
		os.Remove(filepath.Join(dir, storage.LockFile)),
		os.Remove(filepath.Join(dir, storage.VotesFile)),
		os.Remove(filepath.Join(dir, storage.SnapshotDir)),
	); err != nil {
		t.Fatal(err)
	}
	return dir
}

// eachFile calls visit for dir and everything in it. It does not follow symbolic links.
func eachFile(t *testing.T, dir string, visit func(path string, info fs.FileInfo) error) {
	t.Helper()
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		return visit(path, info)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestRecoverDryRunWritesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		withSnapshot := storagetest.New(t)
		storagetest.Snapshot(t, withSnapshot, 1)
		for _, dir := range []string{looseDataPath(t), withSnapshot} {
			// Even a file that is created and deleted again changes the time of its directory.
			eachFile(t, dir, func(path string, _ fs.FileInfo) error {
				return os.Chtimes(path, time.Time{}, time.Unix(1, 0))
			})
			list := func() map[string]string {
				files := make(map[string]string)
				eachFile(t, dir, func(path string, info fs.FileInfo) error {
					files[path] = fmt.Sprint(info.Size(), info.ModTime().Unix())
					return nil
				})
				return files
			}
			before := list()
			if s, err := recovery.Recover(dir, true, discard); err != nil || s.Registry.Topics != 3 {
				t.Fatalf("found %+v, error %v", s, err)
			}
			if after := list(); !maps.Equal(before, after) {
				t.Errorf("before: %v\nafter: %v", before, after)
			}
		}
	})
}

// Run as root, this test also checks that all files still belong to the service user.
func TestRecoverPreservesOwnerModeAndLinks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir, elsewhere := looseDataPath(t), t.TempDir()
		linked := []string{storage.LogFile, storage.IdentityFile}
		for _, file := range linked {
			link, target := filepath.Join(dir, file), filepath.Join(elsewhere, file)
			if err := errors.Join(os.Rename(link, target), os.Symlink(target, link),
				os.Chmod(target, 0o640)); err != nil {
				t.Fatal(err)
			}
		}
		service := platform.Owner{UID: os.Geteuid(), GID: os.Getegid()}
		if service.UID == 0 {
			service = platform.Owner{UID: 1234, GID: 5678}
		}
		for _, root := range []string{dir, elsewhere} {
			eachFile(t, root, func(path string, _ fs.FileInfo) error {
				return os.Lchown(path, service.UID, service.GID)
			})
		}

		if _, err := recovery.Recover(dir, false, discard); err != nil {
			t.Fatal(err)
		}

		for _, root := range []string{dir, elsewhere} {
			eachFile(t, root, func(path string, info fs.FileInfo) error {
				if owner := platform.OwnerOf(info); owner != service {
					t.Errorf("%s belongs to %v", path, owner)
				}
				return nil
			})
		}
		for _, file := range linked {
			if _, err := os.Readlink(filepath.Join(dir, file)); err != nil {
				t.Error(err)
			}
			if info, err := os.Stat(filepath.Join(elsewhere, file)); err != nil {
				t.Error(err)
			} else if info.Mode() != 0o640 || info.Size() > 1<<20 {
				t.Errorf("%s has mode %v and %d bytes", file, info.Mode(), info.Size())
			}
		}
	})
}
