package storage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// watched returns a monitored log, and the fatal errors that it has reported.
func watched(b *brokenLog) (*WatchedLog, *[]string) {
	b.InmemStore = raft.NewInmemStore()
	var stats []string
	disk := &DiskWatch{
		Dir:    "/the/data",
		Limit:  WriteLimit,
		Failed: func(err error) { stats = append(stats, err.Error()) },
	}
	return &WatchedLog{LogStore: b, DiskWatch: disk}, &stats
}

func TestHungLogIsFatal(t *testing.T) {
	for takes, want := range map[time.Duration]int{WriteLimit - time.Second: 0, WriteLimit + time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			w, stats := watched(&brokenLog{takes: takes})
			if err := w.StoreLog(&raft.Log{Index: 1}); err != nil {
				t.Error(err)
			}
			synctest.Wait()
			if len(*stats) != want || want > 0 && !strings.Contains((*stats)[0], "the disk hangs") {
				t.Errorf("a write of %s: %q", takes, *stats)
			}
		})
	}
}

// A hung append stops the leader's heartbeats. A hung compaction does not, because it only blocks
// later writes.
func TestHungLogStopsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, stats := watched(&brokenLog{takes: WriteLimit - time.Second})
		if err := (*DiskWatch)(nil).Stalled(); err != nil {
			t.Error(err)
		}
		check := func(when string, want bool) {
			t.Helper()
			synctest.Wait()
			if err := w.Stalled(); (err != nil) != want {
				t.Errorf("%s: %v", when, err)
			}
		}
		check("before the write", false)
		done := make(chan error)
		go func() { done <- w.StoreLog(&raft.Log{Index: 1}) }()
		check("at its beginning", false)
		time.Sleep(stallLimit)
		check("just in time", false)
		time.Sleep(time.Millisecond)
		check("late", true)
		if err := <-done; err != nil {
			t.Error(err)
		}
		check("when it has ended", false)
		if len(*stats) > 0 {
			t.Errorf("the replica was shut down: %q", *stats)
		}
	})
}

// A successful write does not reset the count, because the disk may accept only the small entry
// written after an election.
func TestRepeatedLogFailuresAreFatal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &brokenLog{}
		w, stats := watched(b)
		fail := func(times int32) {
			t.Helper()
			b.fails.Store(times)
			for range times {
				if err := w.StoreLog(&raft.Log{Index: 2}); err == nil {
					t.Fatal("no error")
				}
			}
			if err := w.StoreLog(&raft.Log{Index: 2}); err != nil {
				t.Fatal(err)
			}
		}
		fail(FailureLimit - 1)
		time.Sleep(failureSpan)
		fail(FailureLimit - 1)
		if len(*stats) > 0 {
			t.Fatalf("after failures that are far apart: %q", *stats)
		}
		fail(1)
		if len(*stats) != 1 || !strings.Contains((*stats)[0], "free up space") ||
			!strings.Contains((*stats)[0], "/the/data") {
			t.Errorf("unexpected shutdown reason %q", *stats)
		}
	})
}

func TestRepeatedVoteFailuresAreFatal(t *testing.T) {
	b, stats := &brokenStable{InmemStore: raft.NewInmemStore(), fails: FailureLimit}, 0
	voted := 0
	w := &WatchedStable{b, &DiskWatch{
		Limit: WriteLimit,
		Failed: func(error) {
			stats++
		},
	}, func(string, time.Duration) { voted++ }}
	for range FailureLimit {
		if _, err := w.GetUint64([]byte(termKey)); err != nil && err.Error() != "not found" {
			t.Errorf("the term cannot be read: %v", err)
		}
		if err := w.Set(voteCandidateKey, nil); err == nil {
			t.Fatal("no error")
		}
	}
	if stats != 1 || voted != FailureLimit {
		t.Errorf("shut the replica down %d times; reported %d of %d votes", stats, voted, FailureLimit)
	}
	if _, err := w.GetUint64([]byte(termKey)); err == nil || err.Error() == "not found" {
		t.Errorf("a replica that is shutting down can still vote: error %v", err)
	}
}

// The library would reject a second bootstrap attempt if the first had stored a term.
func TestNoBootstrapOnAFullDisk(t *testing.T) {
	w := &WatchedStable{StableStore: raft.NewInmemStore(), DiskWatch: &DiskWatch{Space: NewSpace()}}
	w.Space.Note(ErrDiskFull)
	for n, rejected := range map[uint64]bool{bootstrapTerm: true, 0: false, 2: false} {
		if err := w.SetUint64([]byte(termKey), n); errors.Is(err, ErrDiskFull) != rejected {
			t.Errorf("term %d: error %v", n, err)
		}
	}
	w.Space.Clear()
	if err := w.SetUint64([]byte(termKey), bootstrapTerm); err != nil {
		t.Error(err)
	}
}

// brokenLog is a log with slow writes, which fail while fails is positive.
type brokenLog struct {
	*raft.InmemStore
	takes time.Duration
	fails atomic.Int32
}

func (b *brokenLog) StoreLogs(logs []*raft.Log) error {
	await.Sleep(context.Background(), b.takes)
	if b.fails.Add(-1) >= 0 {
		return errors.New("no space left on device")
	}
	return b.InmemStore.StoreLogs(logs)
}

// brokenStable fails to write while fails is positive.
type brokenStable struct {
	*raft.InmemStore
	fails, writes int
}

func (b *brokenStable) SetUint64(key []byte, n uint64) error {
	b.writes++
	if b.fails--; b.fails >= 0 {
		return errors.New("no space left on device")
	}
	return b.InmemStore.SetUint64(key, n)
}

func (b *brokenStable) Set(key, value []byte) error {
	if b.fails--; b.fails >= 0 {
		return errors.New("no space left on device")
	}
	return b.InmemStore.Set(key, value)
}

// A single slow write is discounted, because its cause may be transient.
func TestWriteTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &brokenLog{}
		w, _ := watched(b)
		check := func(want time.Duration) {
			t.Helper()
			if got := w.WriteTime(); got != want {
				t.Errorf("%s, want %s", got, want)
			}
		}
		check(0)
		for i, c := range []struct{ takes, want time.Duration }{
			{900 * time.Millisecond, 300 * time.Millisecond},
			{400 * time.Millisecond, 400 * time.Millisecond},
			{time.Millisecond, 400 * time.Millisecond / loneWrites},
			{time.Millisecond, time.Millisecond},
		} {
			b.takes = c.takes
			if err := w.StoreLog(&raft.Log{Index: uint64(i + 1)}); err != nil {
				t.Error(err)
			}
			check(c.want)
		}
		b.takes = 3 * time.Second
		done := make(chan error)
		go func() { done <- w.StoreLog(&raft.Log{Index: 9}) }()
		time.Sleep(1500 * time.Millisecond)
		check(500 * time.Millisecond)
		<-done
	})
}

// failingReads fails every read.
type failingReads struct {
	raft.LogStore
	err error
}

func (l failingReads) GetLog(uint64, *raft.Log) error { return l.err }

// No snapshot can replace an entry that has not been applied, or make up for a fault of the whole disk.
func TestDamagedEntryIsAFailedReadUnlessApplied(t *testing.T) {
	const applied = 5
	for _, c := range []struct {
		index     uint64
		err, want error
	}{
		{applied, ErrCorruptEntry, raft.ErrLogNotFound},
		{applied, ErrUnreadablePage, raft.ErrLogNotFound},
		{applied, ErrDiskHangs, ErrDiskHangs},
		{applied, syscall.EIO, syscall.EIO},
		{applied + 1, ErrCorruptEntry, ErrCorruptEntry},
		{applied + 1, ErrUnreadablePage, ErrUnreadablePage},
	} {
		w, fatal := watched(&brokenLog{})
		w.LogStore, w.Discard = failingReads{err: c.err}, func(index uint64) bool { return index <= applied }
		for range FailureLimit {
			if err := w.GetLog(c.index, new(raft.Log)); !errors.Is(err, c.want) {
				t.Fatalf("%v: error %v", c, err)
			}
		}
		if strings.Contains(fmt.Sprint(*fatal), fmt.Sprint("cannot read entry ", c.index)) != (c.err == c.want) {
			t.Errorf("%v: the fatal errors are %q", c, *fatal)
		}
	}
}

// Nobody could take over from a sole voter, and its registry is still intact in memory.
func TestFailedReadsDoNotStopASoleVoter(t *testing.T) {
	w, fatal := watched(&brokenLog{})
	w.LogStore, w.SoleVoter = failingReads{err: ErrCorruptEntry}, func() bool { return true }
	for range FailureLimit {
		if err := w.GetLog(1, new(raft.Log)); !errors.Is(err, ErrCorruptEntry) || len(*fatal) > 0 {
			t.Fatalf("error %v, fatal errors %q", err, *fatal)
		}
	}
}
