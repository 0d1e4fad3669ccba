package storage

import (
	"errors"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

func newAnchored(t *testing.T, newest Entry, entries ...*raft.Log) *AnchoredLog {
	t.Helper()
	below := raft.NewInmemStore()
	if err := below.StoreLogs(entries); err != nil {
		t.Fatal(err)
	}
	return &AnchoredLog{LogStore: below, Newest: func() Entry { return newest }}
}

// GetLog returns an anchor only for the snapshot's last entry, and only if the log does not contain
// that entry.
func TestAnchorStandsInForLastSnapshotEntry(t *testing.T) {
	for name, c := range map[string]struct {
		newest   Entry
		first    uint64 // first index of a log with three entries of term 3; 0 for an empty log
		ask      uint64
		wantTerm uint64 // 0: not found
	}{
		"log follows":          {Entry{6, 2}, 7, 6, 2},
		"log is empty":         {Entry{6, 2}, 0, 6, 2},
		"no snapshot":          {Entry{}, 7, 6, 0},
		"no entry 0":           {Entry{}, 1, 0, 0},
		"before the end":       {Entry{6, 2}, 7, 5, 0},
		"after the end":        {Entry{6, 2}, 0, 7, 0},
		"in the log":           {Entry{6, 2}, 5, 6, 3},
		"the one before is in": {Entry{6, 2}, 3, 6, 0},
		"the first of all":     {Entry{1, 2}, 2, 1, 0},
	} {
		var entries []*raft.Log
		if c.first > 0 {
			entries = entriesOf(3, c.first, c.first+2)
		}
		l := newAnchored(t, c.newest, entries...)
		var got raft.Log
		err := l.GetLog(c.ask, &got)
		if c.wantTerm == 0 {
			if !errors.Is(err, raft.ErrLogNotFound) {
				t.Errorf("%s: %+v, error %v", name, got, err)
			}
		} else if err != nil || got.Index != c.ask || got.Term != c.wantTerm ||
			c.wantTerm == c.newest.Term && len(got.Data) > 0 {
			t.Errorf("%s: %+v, error %v", name, got, err)
		}
	}
}

// StoreLogs never leaves a hole in the log.
func TestNoWriteLeavesAHole(t *testing.T) {
	for name, c := range map[string]struct {
		newest    uint64
		has       uint64 // last index of the existing log
		write     uint64
		wantFirst uint64 // 0 if the write is rejected
	}{
		"the next":                {0, 3, 4, 1},
		"the first":               {0, 0, 1, 1},
		"over the last":           {0, 3, 3, 1},
		"after the snapshot":      {9, 3, 10, 10},
		"right after, by one":     {4, 3, 5, 5},
		"into an empty log":       {9, 0, 10, 10},
		"beyond the snapshot":     {8, 3, 10, 0},
		"beyond, the log empty":   {8, 0, 10, 0},
		"with no snapshot at all": {0, 3, 5, 0},
	} {
		l := newAnchored(t, Entry{c.newest, 1}, entriesOf(1, 1, c.has)...)
		err := l.StoreLog(entriesOf(2, c.write, c.write)[0])
		first, _ := l.FirstIndex()
		last, _ := l.LogStore.LastIndex()
		switch {
		case c.wantFirst == 0:
			if err == nil || last != c.has {
				t.Errorf("%s: error %v, log %d to %d", name, err, first, last)
			}
		case err != nil || first != c.wantFirst || last != max(c.write, c.has):
			t.Errorf("%s: error %v, log %d to %d", name, err, first, last)
		}
	}
}

// The entries left by a failed write are deleted. If a snapshot covers them, the next write must not
// leave a hole.
func TestNoHoleAfterAFailedWriteUnderASnapshot(t *testing.T) {
	withLog(t, func(s *Stores) {
		l := &AnchoredLog{s.Bolt, func() Entry { return Entry{202, 1} }}
		failLastSync(t, s, entriesOf(1, 201, 205))
		if err := l.StoreLogs(entriesOf(1, 203, 204)); err != nil {
			t.Fatal(err)
		}
		wantEnds(t, s.Bolt.store, 203, 204)
	})
}

// entriesOf returns entries of one term from the index first to last.
func entriesOf(term, first, last uint64) []*raft.Log {
	var all []*raft.Log
	for i := first; i <= last; i++ {
		all = append(all, &raft.Log{Index: i, Term: term, Data: []byte("data")})
	}
	return all
}

// unsureLog returns an error along with its last index, and optionally with its first.
type unsureLog struct {
	raft.LogStore
	firstErr error
	last     uint64
}

func (l unsureLog) FirstIndex() (uint64, error) { return 7, l.firstErr }
func (l unsureLog) LastIndex() (uint64, error)  { return l.last, syscall.EIO }

func TestUnknownEndsAreNotTrusted(t *testing.T) {
	log := newAnchored(t, Entry{6, 2}, entriesOf(3, 7, 9)...)
	log.LogStore = unsureLog{log.LogStore, syscall.EIO, 9}
	if err := log.GetLog(6, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("reading the anchor: error %v", err)
	}
	_, summaryErr := aroundSnapshot(unsureLog{log, nil, 9}, 6)
	_, endErr := (&AnchoredLog{unsureLog{}, log.Newest}).LastIndex()
	for _, err := range []error{DeleteTo(log, 8), summaryErr, endErr} {
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("error %v, want EIO", err)
		}
	}
	// Any deletion may then be a truncation.
	full := NewSpace()
	full.Note(errNoSpace)
	if err := (&SpaceGuard{log, full}).DeleteRange(7, 8); !errors.Is(err, ErrDiskFull) {
		t.Errorf("on a full disk: error %v", err)
	}
	var fatal error
	w := &TruncationWatch{LogStore: &rejectingLog{log, true}, Failed: func(err error) { fatal = err }}
	if err := w.DeleteRange(7, 8); !errors.Is(fatal, errRejected) {
		t.Errorf("after %v, the fatal error is %v", err, fatal)
	}
}
