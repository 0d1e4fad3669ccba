package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// storesWith returns stores with a log from first to last, all of one term, and a snapshot that ends there.
func storesWith(t *testing.T, first, last, term uint64, snapshot Entry, dir string) *Stores {
	t.Helper()
	log := raft.NewInmemStore()
	if err := log.StoreLogs(entriesOf(term, first, last)); err != nil {
		t.Fatal(err)
	}
	return &Stores{Log: log, RaftLog: log, Snapshots: newSnapshotStore(raft.NewInmemSnapshotStore(), dir, snapshot)}
}

func (s *Stores) keeps(t *testing.T, name string, first, last uint64) {
	t.Helper()
	from, e1 := s.Log.FirstIndex()
	to, e2 := s.Log.LastIndex()
	if err := errors.Join(e1, e2); err != nil || from != first || to != last {
		t.Errorf("%s: the log is from %d to %d, want %d to %d, error %v", name, from, to, first, last, err)
	}
}

// DropObsolete deletes what a snapshot has made obsolete, and nothing after the snapshot.
func TestFollowSnapshot(t *testing.T) {
	at := Entry{7, 3}
	for name, c := range map[string]struct {
		first, last, term uint64
		snapshot          Entry
		left, leftTo      uint64
	}{
		"all is older":               {1, 5, 2, at, 0, 0},
		"up to its end":              {1, 7, 3, at, 1, 7},
		"goes on after it":           {5, 9, 3, at, 5, 9},
		"contradicts it":             {5, 9, 2, at, 8, 9}, // the library removes the rest
		"contradicts it at its end":  {5, 7, 2, at, 0, 0},
		"follows it":                 {8, 9, 3, at, 8, 9},
		"no snapshot":                {1, 5, 2, Entry{}, 1, 5},
		"an empty log, and snapshot": {1, 0, 0, at, 0, 0},
	} {
		s := storesWith(t, c.first, c.last, c.term, c.snapshot, t.TempDir())
		if err := s.DropObsolete(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		s.keeps(t, name, c.left, c.leftTo)
	}
	s := storesWith(t, 1, 5, 2, at, t.TempDir())
	s.RaftLog = nil // as if Raft were not running
	if err := s.DropObsolete(); err != nil {
		t.Error(err)
	}
	s.keeps(t, "before Raft runs", 1, 5)
}

// CloseGap deletes nothing until the snapshot that covers it is durable.
func TestNoGapIsClosedBeforeTheSnapshotIsOnDisk(t *testing.T) {
	dir := t.TempDir()
	s := storesWith(t, 1, 5, 2, Entry{7, 3}, dir)
	sink, err := s.Snapshots.SnapshotStore.Create(1, 7, 3, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	s.Found = LogState{Spans: []span{{1, 5, 2}}, Snapshot: Entry{7, 3}}
	if upTo, err := s.CloseGap(); err == nil || upTo != 0 {
		t.Errorf("closed up to %d, though the snapshot's dir cannot be synced", upTo)
	}
	s.keeps(t, "the dir cannot be synced", 1, 5)
	if err := os.Mkdir(filepath.Join(dir, sink.ID()), 0o755); err != nil {
		t.Fatal(err)
	}
	if upTo, err := s.CloseGap(); err != nil || upTo != 5 {
		t.Errorf("closed up to %d, error %v", upTo, err)
	}
	s.keeps(t, "on disk", 0, 0)
}
