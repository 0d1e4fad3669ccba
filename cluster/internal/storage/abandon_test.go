package storage_test

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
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
	kept, err := storage.Abandon(dir)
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
	dir := storagetest.New(t)
	if err := os.Mkdir(filepath.Join(dir, storage.KeysFile), 0o700); err != nil { // It cannot be copied.
		t.Fatal(err)
	}
	trees.Unchanged(t, filepath.Join(dir, storage.IdentityFile), "a failed copy", func() {
		if _, err := storage.Abandon(dir); err == nil {
			t.Error("got no error")
		}
	})
}
