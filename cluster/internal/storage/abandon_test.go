package storage_test

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

func TestAbandonKeepsACopy(t *testing.T) {
	dir := compacted(t)
	storagetest.AddBystanders(t, dir)
	if err := os.WriteFile(filepath.Join(dir, storage.KeysFile), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	files := trees.Read(t, dir)
	before, err := inspect(dir)
	if err != nil {
		t.Fatal(err)
	}
	kept, err := storage.Abandon(host.Host{}, dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := start(dir); err != nil {
		t.Fatal(err)
	}
	if now, err := inspect(dir); err != nil || now.identity.Cluster != "" || now.identity.ID == before.identity.ID {
		t.Errorf("the replica is not blank: %+v, error %v", now.identity, err)
	}
	if copied, err := inspect(kept); err != nil || !reflect.DeepEqual(copied, before) {
		t.Errorf("the copy has %+v, error %v; want %+v", copied, err, before)
	}
	for _, file := range []string{storage.KeysFile, storage.StartsFile, storage.VotesFile} {
		if copied, err := os.ReadFile(filepath.Join(kept, file)); string(copied) != files[filepath.Join(dir, file)] {
			t.Errorf("the copy of %s differs (%v)", file, err)
		}
	}
}

func TestNothingIsAbandonedWithoutACopy(t *testing.T) {
	for name, spoil := range map[string]func(dir string) bool{
		"a file that cannot be read": func(dir string) bool {
			return os.Mkdir(filepath.Join(dir, storage.KeysFile), 0o700) == nil
		},
		"a file that cannot be opened": func(dir string) bool {
			return storage.TrySymlink(t, storage.KeysFile, filepath.Join(dir, storage.KeysFile))
		},
		"a damaged snapshot": func(dir string) bool {
			return os.Mkdir(filepath.Join(dir, storage.SnapshotDir, "2-9-1"), 0o700) == nil
		},
	} {
		if dir := storagetest.New(t); spoil(dir) {
			trees.Unchanged(t, filepath.Join(dir, storage.IdentityFile), name, func() {
				if _, err := storage.Abandon(host.Host{}, dir); err == nil {
					t.Errorf("%s: got no error", name)
				}
			})
		}
	}
}
