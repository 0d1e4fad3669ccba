package storage

import (
	"context"
	"errors"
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
		Failed: func(err error) { stats = append(stats, err.Error()) },
	}
	return &WatchedLog{LogStore: b, DiskWatch: disk}, &stats
}

// A hung append stops the leader's heartbeats. A hung compaction does not, because it only blocks
// later writes.
func TestHungLogStopsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, stats := watched(&brokenLog{takes: 2 * stallLimit})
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

func TestFailedVoteIsAFault(t *testing.T) {
	voted := 0
	w := &WatchedStable{
		StableStore: &brokenStable{InmemStore: raft.NewInmemStore(), fails: 1},
		DiskWatch:   &DiskWatch{Space: NewSpace(), Failed: func(error) {}},
		Voted:       func(string, time.Duration) { voted++ },
	}
	if err := w.Set(voteCandidateKey, nil); err == nil || w.Stalled() == nil || voted != 1 {
		t.Errorf("error %v, fault %v, %d votes", err, w.Stalled(), voted)
	}
	w.fail(errRejected)
	if _, err := w.GetUint64([]byte(termKey)); !errors.Is(err, errRejected) {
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
		w, _ := watched(&brokenLog{})
		w.LogStore, w.Discard = failingReads{err: c.err}, func(index uint64) bool { return index <= applied }
		if err := w.GetLog(c.index, new(raft.Log)); !errors.Is(err, c.want) {
			t.Errorf("%v: error %v", c, err)
		}
	}
}
