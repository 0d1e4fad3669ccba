package storagetest

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// RewriteLog changes the bytes of the log file of a closed data path.
func RewriteLog(t testing.TB, dir string, change func(raw []byte) []byte) {
	t.Helper()
	path := filepath.Join(dir, storage.LogFile)
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	Overwrite(t, path, change(raw))
}

// Overwrite is like os.WriteFile, but does not truncate the file first. Truncation would make ext4
// sync the file.
func Overwrite(t testing.TB, path string, content []byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(content, 0)
	if err := errors.Join(err, f.Truncate(int64(len(content))), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// WithLog opens the log of a closed data path. WithLog uses the same options as a replica, because
// different options would change the format of the file.
func WithLog(t testing.TB, dir string, use func(*raftboltdb.BoltStore)) {
	t.Helper()
	store, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, storage.LogFile),
		BoltOptions: &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}})
	if err != nil {
		t.Fatal(err)
	}
	use(store)
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// Store writes an entry to the log of a closed data path. Any existing entry with the same index is replaced.
func Store(t testing.TB, dir string, entry raft.Log) {
	t.Helper()
	WithLog(t, dir, func(store *raftboltdb.BoltStore) {
		if err := store.StoreLog(&entry); err != nil {
			t.Fatal(err)
		}
	})
}

// Entries returns the whole log of a closed data path, without the checksums.
func Entries(t testing.TB, dir string) []raft.Log {
	t.Helper()
	var all []raft.Log
	WithLog(t, dir, func(store *raftboltdb.BoltStore) {
		first, _ := store.FirstIndex()
		last, _ := store.LastIndex()
		for i := max(first, 1); i <= last; i++ {
			var entry raft.Log
			if err := store.GetLog(i, &entry); err != nil {
				t.Fatalf("entry %d: %v", i, err)
			}
			entry.Extensions = nil
			all = append(all, entry)
		}
	})
	return all
}
