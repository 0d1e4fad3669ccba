package storage

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A snapshot counts as the newest only once it is complete and durable.
func TestNewestSnapshotIsWhole(t *testing.T) {
	dir := t.TempDir()
	store := newSnapshotStore(raft.NewInmemSnapshotStore(), dir, Entry{})
	create := func(index, term uint64, withFolder bool) raft.SnapshotSink {
		t.Helper()
		sink, err := store.Create(1, index, term, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if withFolder {
			if err := os.MkdirAll(filepath.Join(dir, sink.ID()), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		return sink
	}
	newest := func(when string, want Entry) {
		t.Helper()
		if got := store.Newest(); got != want {
			t.Errorf("%s the newest is %+v, want %+v", when, got, want)
		}
	}
	failing := create(7, 3, false)
	newest("while it is written", Entry{})
	for range 2 {
		if err := failing.Close(); err == nil {
			t.Error("Close succeeded although the snapshot's directory is missing")
		}
	}
	newest("after one that failed", Entry{})
	sink := create(7, 3, true)
	for range 2 {
		if err := sink.Close(); err != nil {
			t.Error(err)
		}
	}
	newest("after one that is whole", Entry{7, 3})
	cancelled := create(9, 3, true)
	_ = cancelled.Cancel()
	_ = cancelled.Close()
	newest("after one that was cancelled", Entry{7, 3})
}

// A leader can take new snapshots while it is sending an older one to a follower.
func TestSnapshotWhileAnOlderOneIsRead(t *testing.T) {
	dir := t.TempDir()
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, 1, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	store := newSnapshotStore(files, filepath.Join(dir, SnapshotDir), Entry{})
	take := func(index uint64) (id string) {
		t.Helper()
		sink, err := store.Create(1, index, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err != nil || store.Newest().Index != index {
			t.Errorf("snapshot %d: %v, the newest is %+v", index, err, store.Newest())
		}
		return sink.ID()
	}
	_, reader, err := store.Open(take(1))
	if err != nil {
		t.Fatal(err)
	}
	take(2)
	if err := reader.Close(); err != nil {
		t.Fatal(err)
	}
	last := take(3)
	if left, err := os.ReadDir(store.dir); err != nil || len(left) != 1 || left[0].Name() != last {
		t.Errorf("left are %v, %v; want %s", left, err, last)
	}
}

func TestHiddenSnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		dirs, known []string
		want        string
	}{
		"none":              {},
		"all known":         {[]string{"2-9-5", "2-7-4"}, []string{"2-9-5", "2-7-4"}, ""},
		"the only one":      {[]string{"2-9-5"}, nil, "2-9-5"},
		"the newest":        {[]string{"2-9-5", "2-10-6"}, []string{"2-9-5"}, "2-10-6"},
		"of a newer term":   {[]string{"2-9-5", "10-8-6"}, []string{"2-9-5"}, "10-8-6"},
		"made later":        {[]string{"2-9-5", "2-9-11"}, []string{"2-9-5"}, "2-9-11"},
		"newest of three":   {[]string{"2-9-5", "2-7-4", "2-11-6"}, []string{"2-9-5", "2-7-4"}, "2-11-6"},
		"left of a removal": {[]string{"2-9-5", "2-7-4"}, []string{"2-9-5"}, ""},
		"unfinished":        {[]string{"2-9-5", "2-10-6.tmp"}, []string{"2-9-5"}, ""},
		"an odd name":       {[]string{"2-9-5"}, []string{"3-9-x"}, "2-9-5"},
		"somebody's dirs":   {[]string{"lost+found", "old", "a-b-c", "3-4", "3-4-5-6"}, nil, ""},
	} {
		if got := hiddenSnapshot(c.dirs, c.known); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// The library skips a snapshot whose meta.json it cannot read, so Raft never gets as far as opening it.
func TestUnlistedSnapshotIsReplaced(t *testing.T) {
	for _, c := range []struct {
		listed, newest uint64
		isLost         bool
	}{{0, 0, false}, {0, 1, true}, {7, 7, false}, {7, 8, true}} {
		below := raft.NewInmemSnapshotStore()
		if c.listed > 0 {
			_, _ = below.Create(1, c.listed, 1, raft.Configuration{}, 1, nil)
		}
		store := newSnapshotStore(below, "", Entry{c.newest, 1})
		if _, err := store.List(); (err != nil) != c.isLost || (len(store.unreadable) > 0) != c.isLost {
			t.Errorf("%+v: error %v, %d requests for a snapshot", c, err, len(store.unreadable))
		}
	}
}

// unopenable fails to open any snapshot.
type unopenable struct {
	raft.SnapshotStore
	err error
}

func (s unopenable) Open(string) (*raft.SnapshotMeta, io.ReadCloser, error) { return nil, nil, s.err }

func TestShortageDoesNotReplaceASnapshot(t *testing.T) {
	for cause, want := range map[error]int{syscall.EIO: 1, errShortages[0]: 0, nil: 0} {
		store := newSnapshotStore(unopenable{err: cause}, "", Entry{})
		if _, _, err := store.Open("1-1-1"); len(store.unreadable) != want {
			t.Errorf("after %v, want %d requests for a snapshot", err, want)
		}
	}
}

func TestSnapshotVersions(t *testing.T) {
	dir := t.TempDir()
	for version, valid := range map[int]bool{-1: false, 0: true, 1: true, 2: false} {
		err := os.WriteFile(filepath.Join(dir, snapshotMeta), fmt.Appendf(nil, `{"Version":%d}`, version), 0o600)
		if _, readErr := readSnapshotMeta(dir); err != nil || (readErr == nil) != valid {
			t.Errorf("version %d: errors %v, %v", version, err, readErr)
		}
	}
}
