package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
	"github.com/raftlookupd/raftlookupd/testkit/output"
)

// A write that waits for space resumes when there is some, and returns when the replica shuts down.
func TestWaitingForSpace(t *testing.T) {
	d := NewSpace()
	if !d.await() {
		t.Error("await reported a shutdown")
	}
	for _, ends := range []bool{false, true} {
		d.Note(errNoSpace)
		done := make(chan bool)
		go func() { done <- d.await() }()
		<-d.Blocked
		if ends {
			d.Close()
		} else {
			d.Clear()
		}
		if again := <-done; again == ends {
			t.Errorf("await = %v, want the opposite", again)
		}
	}
	d.Note(errNoSpace)
	if d.Full() != nil || d.await() {
		t.Error("await must return false after Close")
	}
}

func TestIsDiskFull(t *testing.T) {
	cases := map[error]bool{ErrDiskFull: true, &fs.PathError{Op: "write", Err: syscall.EIO}: false}
	for _, err := range platform.FullErrors() {
		cases[&fs.PathError{Op: "write", Err: err}], cases[fmt.Errorf("file resize error: %s", err)] = true, true
	}
	for err, want := range cases {
		if IsDiskFull(err) != want {
			t.Errorf("%v: %v", err, !want)
		}
	}
	if IsDiskFull(nil) {
		t.Error("no error")
	}
}

// While the disk is full, failed writes are not logged one by one.
func TestFullDiskIsLoggedOnce(t *testing.T) {
	lines := &output.Text{}
	space := NewSpace()
	space.WarnOfWrite(lines.Logger(), "one", errNoSpace)
	space.Note(errNoSpace)
	space.WarnOfWrite(lines.Logger(), "two", errNoSpace)
	space.WarnOfWrite(lines.Logger(), "three", syscall.EIO)
	if all := lines.String(); strings.Count(all, "\n") != 1 || strings.Contains(all, "two") {
		t.Errorf("unexpected log: %s", all)
	}
}

// Raft campaigns as soon as a hung vote is stored, and would be refused for the hang that has just ended.
func TestHangEndsWithItsWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		space := NewSpace()
		for range 100 {
			end := space.Time()
			time.Sleep(2 * stallLimit)
			if !space.Hangs() {
				t.Fatal("the disk does not count as hung")
			}
			if end(); space.Hangs() {
				t.Fatal("the disk still counts as hung after the write has ended")
			}
		}
	})
}

// Compaction may free space. A truncation would remove entries that cannot be replaced.
func TestFullDiskAllowsOnlyCompaction(t *testing.T) {
	log := &SpaceGuard{newAnchored(t, Entry{}, entriesOf(1, 1, 9)...), NewSpace()}
	log.Space.Note(errNoSpace)
	if err := log.DeleteRange(1, 8); err != nil {
		t.Errorf("compaction: %v", err)
	}
	if err := log.DeleteRange(9, 9); !errors.Is(err, ErrDiskFull) {
		t.Errorf("truncation: error %v", err)
	}
	if err := (&ConfigurationWatch{LogStore: log}).StoreLogs(nil); !errors.Is(err, ErrDiskFull) {
		t.Errorf("no entries: error %v", err)
	}
	wantEnds(t, log, 9, 9)
}

// A read waits for any fault, but Raft must see at once that an entry was compacted.
func TestWhichFailedReadsWait(t *testing.T) {
	for name, c := range map[string]struct {
		err   error
		waits bool
	}{
		"a compacted entry":          {raft.ErrLogNotFound, false},
		"a failed disk":              {syscall.EIO, true},
		"a read behind a hung write": {ErrDiskHangs, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := &SpaceGuard{failingReads{err: c.err}, NewSpace()}
			result := make(chan error, 1)
			go func() { result <- log.GetLog(7, new(raft.Log)) }()
			select {
			case err := <-result:
				if c.waits || !errors.Is(err, c.err) || log.Space.Fault() != nil {
					t.Errorf("%s: error %v, fault %v", name, err, log.Space.Fault())
				}
			case <-time.After(time.Minute):
				// The monitor reads that entry to find out whether the disk has recovered.
				if retried := log.Space.failedRead.Load(); !c.waits || retried != 7 {
					t.Errorf("%s: the read waits for entry %d", name, retried)
				}
				log.Space.Close()
				time.Sleep(retryInterval)
			}
		})
	}
}

// Each of these writes would wait for the disk if the replica were not shutting down.
func TestShutdownEndsTheWaitForTheDisk(t *testing.T) {
	for name, write := range map[string]func(*WatchedLog) error{
		"the first entry": func(w *WatchedLog) error {
			return (&ConfigurationWatch{LogStore: w, Disk: w.DiskWatch}).StoreLogs(entriesOf(1, 1, 2))
		},
		"after a truncation": func(w *WatchedLog) error {
			log := &TruncationWatch{LogStore: w, Space: w.Space, Failed: w.Failed}
			return errors.Join(log.DeleteRange(2, 2), log.StoreLogs(entriesOf(1, 2, 2)))
		},
		"behind a hung write": func(w *WatchedLog) error {
			defer w.Space.Time()()
			time.Sleep(2 * stallLimit)
			return w.StoreLogs(entriesOf(1, 2, 2))
		},
		"the identity": func(w *WatchedLog) error {
			ctx, cancel := context.WithCancel(context.Background())
			cancel()
			return (&Monitor{Stores: &Stores{Space: w.Space}}).Persist(ctx, func() error {
				if err := w.StoreLogs(entriesOf(1, 2, 2)); err != nil {
					return DataError("", "%w", err)
				}
				return nil
			})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			failsOnce := &brokenLog{}
			failsOnce.fails.Store(1)
			w, _ := watched(failsOnce)
			w.Space = NewSpace()
			w.Space.Close()
			if write(w) == nil {
				t.Errorf("%s: the write was repeated", name)
			}
		})
	}
}

// Only a measurement of little free space justifies a test write of 1 MiB every few seconds.
func TestUnknownFreeSpaceIsNotProbed(t *testing.T) {
	voting(t, t.TempDir(), func(s *Stores) {
		gone := &DataPath{Dir: filepath.Join(t.TempDir(), "moved"), current: Identity{Cluster: "c"}}
		(&Monitor{Data: gone, Stores: s}).checkFreeSpace()
		if _, err := s.Bolt.Get(spaceKey); !isNotFound(err) {
			t.Errorf("the disk was probed (%v)", err)
		}
	})
}

func TestPersistWaitsOnlyForAFaultOfTheDisk(t *testing.T) {
	failed := DataError("/data", "%w", syscall.EIO)
	for _, c := range []struct{ err, want error }{{failed, nil}, {errRejected, errRejected}} {
		synctest.Test(t, func(t *testing.T) {
			space, next := NewSpace(), c.err
			err := (&Monitor{Stores: &Stores{Space: space}}).Persist(t.Context(), func() (err error) {
				err, next = next, nil
				return err
			})
			if !errors.Is(err, c.want) || (space.Fault() != nil) != (c.want == nil) {
				t.Errorf("%+v: error %v, fault %v", c, err, space.Fault())
			}
		})
	}
}
