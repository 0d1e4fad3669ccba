package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// For any input, the walk neither panics nor visits more keys than could fit in the file.
func FuzzWalkBoltFile(f *testing.F) {
	path := filepath.Join(f.TempDir(), LogFile)
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{PageSize: minPageSize}})
	if err != nil {
		f.Fatal(err)
	}
	var entries []*raft.Log
	for i := range uint64(8) {
		entries = append(entries, &raft.Log{Index: i + 1, Data: make([]byte, 100*i)})
	}
	if err := errors.Join(store.StoreLogs(entries), store.Close()); err != nil {
		f.Fatal(err)
	}
	seed, err := os.ReadFile(path)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, file []byte) {
		keys := 0
		_, _ = walkBoltFile(bytes.NewReader(file), int64(len(file)), func(string, []byte) error {
			if keys++; keys > len(file)/elementSize {
				t.Fatalf("%d keys in %d bytes", keys, len(file))
			}
			return nil
		})
	})
}
