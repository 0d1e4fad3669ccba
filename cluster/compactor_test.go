package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// largeNsqd returns an nsqd whose IDENTIFY takes 60 KiB in the log.
func largeNsqd(n int) fsm.ProducerInfo {
	info := nsqd(n)
	info.Hostname = strings.Repeat("h", 60<<10)
	return info
}

// A few large entries trigger a snapshot and a compaction long before the library's entry count would.
func TestLogIsBoundedInBytes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		bounds := storage.LogLimits{Snapshot: 512 << 10, Trailing: 512 << 10}
		r := openReady(t, cfg)
		limitLog(r, bounds)
		register(t, session(t, r, 1), "kept", "")
		for n := range 100 {
			s, err := r.OpenSession(largeNsqd(n+2), func() {})
			if err != nil {
				t.Fatal(err)
			}
			endSession(s)
		}
		awaitApplied(t, r)
		sizes := r.stores.Counted.Sizes
		eventually.True(t, eventually.Soon, "a short log", func() error {
			if s, most := sizes(), bounds.Snapshot+bounds.Trailing; s.Total > most ||
				s.Total < bounds.Trailing/2 {
				return fmt.Errorf("the log has %d bytes, want %d at most", s.Total, most)
			}
			return nil
		})
		before := sizes()
		last := before.Last()
		mustClose(t, r)
		r = openReady(t, cfg)
		if s := r.stores.Found.Sizes; s.Last() < last || s.Total < bounds.Trailing/2 ||
			s.Total > 2*(bounds.Snapshot+bounds.Trailing) {
			t.Errorf("after a restart the log ends at %d with %d bytes, want at least %d", s.Last(), s.Total, last)
		}
		if !lists(read(t, r), "kept", 1) {
			t.Error("a registration is lost")
		}
	})
}

// A snapshot needs Raft's main loop, which blocks while the disk of a single replica is full.
func TestCompactionGivesUpOnABlockedSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s := session(t, r, 1)
		awaitApplied(t, r)
		disk.fill()
		register(t, s, "topic", "")
		checkFull(t, r, s)
		limitLog(r, storage.LogLimits{})
		select {
		case <-r.stores.Space.Blocked:
		case <-time.After(eventually.Soon):
			t.Fatal("the full disk has not blocked Raft's main loop")
		}
		done := make(chan error)
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			go func() { done <- r.compactor.Compact(ctx, false) }()
			select {
			case err := <-done:
				if err == nil {
					t.Error("there is a snapshot")
				}
			case <-time.After(eventually.Soon):
				t.Error("it waits without end")
			}
			cancel()
		}
	})
}

// limitLog changes the size at which a running replica compacts its log.
func limitLog(r *Replica, bounds storage.LogLimits) {
	synctest.Wait()
	r.stores.Counted.Limits = bounds
	r.stores.Counted.Sizes() // Taking the log's lock publishes the change to the goroutine that writes the log.
}

// A snapshot holds only what has been applied, so any other damaged entry remains a fault of the disk.
func TestOnlyAppliedEntriesAreReplacedByASnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.Conditions = new(diag.Conditions)
		r := openReady(t, cfg)
		change(t, r, fsm.CreateTopic("topic"))
		applied := r.registry.Head().Index()
		for _, index := range []uint64{applied + 1, applied} {
			replaced := r.transport.Disk.Discard(index)
			reported := slices.ContainsFunc(cfg.Conditions.Active(), func(c diag.Condition) bool {
				return c.Kind == diag.CorruptEntry
			})
			if want := index == applied; replaced != want || reported != want {
				t.Errorf("entry %d, with %d applied: replaced %v, reported %v", index, applied, replaced, reported)
			}
		}
	})
}

func TestCompactionIsRetriedAfterAFailedSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		var failNext atomic.Bool
		cfg.Host.SyncHook = func(path string) error {
			if strings.Contains(path, storage.SnapshotDir) && failNext.Swap(false) {
				return errors.New("injected")
			}
			return nil
		}
		r := openReady(t, cfg)
		failNext.Store(true)
		limitLog(r, storage.LogLimits{Snapshot: 64 << 10, Trailing: 64 << 10})
		nsqds := 0
		eventually.True(t, time.Minute, "the log is compacted", func() error {
			nsqds++
			if s, err := r.OpenSession(largeNsqd(nsqds), func() {}); err == nil {
				endSession(s)
			}
			time.Sleep(time.Second)
			if first, err := r.stores.Log.FirstIndex(); first <= 1 {
				return errors.Join(errors.New("it still has its first entry"), err)
			}
			return nil
		})
		if failNext.Load() {
			t.Error("no snapshot has failed")
		}
	})
}
