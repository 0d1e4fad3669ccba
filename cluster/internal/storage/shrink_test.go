package storage_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestShrink(t *testing.T) {
	dir := storagetest.New(t)
	storagetest.AddBystanders(t, dir)
	storagetest.Append(t, dir, fsm.CreateTopic("kept"))
	entries := storagetest.Entries(t, dir)
	storagetest.WithLog(t, dir, func(store *raftboltdb.BoltStore) {
		last := entries[len(entries)-1].Index
		large := make([]*raft.Log, 40)
		for i := range large {
			large[i] = &raft.Log{Index: last + 1 + uint64(i), Term: 1, Data: make([]byte, 1<<20)}
		}
		if err := errors.Join(store.StoreLogs(large), store.DeleteRange(last+1, last+40)); err != nil {
			t.Fatal(err)
		}
	})
	file := filepath.Join(dir, storage.LogFile)
	if err := os.WriteFile(file+".tmp", []byte("of a crash"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := start(dir); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(file); err != nil || info.Size() > 1<<20 {
		t.Errorf("the log's file still has %d bytes: %v", info.Size(), err)
	}
	if _, err := os.Stat(file + ".tmp"); err == nil {
		t.Error("a temporary file was left behind")
	}
	same := func(a, b raft.Log) bool {
		return a.Index == b.Index && a.Term == b.Term && string(a.Data) == string(b.Data)
	}
	if got := storagetest.Entries(t, dir); !slices.EqualFunc(got, entries, same) {
		t.Errorf("log entries = %v, want %v", got, entries)
	}
}
