package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// SetUint64 stores a number without a checksum, as earlier releases do.
func (b *syncedBolt) SetUint64(key []byte, n uint64) error {
	return b.Set(key, binary.BigEndian.AppendUint64(nil, n))
}

// GetUint64 reads a number and ignores its checksum, as earlier releases do.
func (b *syncedBolt) GetUint64(key []byte) (uint64, error) { return b.store.GetUint64(key) }

// fillerEntries returns entries that are large enough for a few dozen to fill several pages.
func fillerEntries(term, first, last uint64) (entries []*raft.Log) {
	for i := first; i <= last; i++ {
		entries = append(entries, &raft.Log{Index: i, Term: term, Type: raft.LogNoop, Data: make([]byte, 1000)})
	}
	return entries
}

// withLog calls use with tolerant stores whose log holds the entries 1 to 200, none of them cached.
func withLog(t *testing.T, use func(s *Stores)) {
	t.Helper()
	voting(t, t.TempDir(), func(s *Stores) {
		if err := s.Bolt.StoreLogs(fillerEntries(1, 1, 200)); err != nil {
			t.Fatal(err)
		}
		use(s)
	})
}

// failReads makes every system call that reads LogFile fail, until the returned function is called.
func failReads(t *testing.T, s *Stores) (repair func()) {
	t.Helper()
	writeOnly, err := os.OpenFile(s.logPath, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	swap := func() {
		s.Bolt.mu.Lock()
		defer s.Bolt.mu.Unlock()
		s.Bolt.file, writeOnly = writeOnly, s.Bolt.file
	}
	swap()
	t.Cleanup(func() { _ = writeOnly.Close() })
	return swap
}

func wantEnds(t *testing.T, log raft.LogStore, wantFirst, wantLast uint64) {
	t.Helper()
	first, err1 := log.FirstIndex()
	last, err2 := log.LastIndex()
	if err := errors.Join(err1, err2); err != nil || first != wantFirst || last != wantLast {
		t.Errorf("the log holds %d to %d (%v), want %d to %d", first, last, err, wantFirst, wantLast)
	}
}

func TestIdleReadsNeedNoDisk(t *testing.T) {
	withLog(t, func(s *Stores) {
		for _, step := range []struct {
			change      func() error
			first, last uint64
		}{
			{func() error { return s.Bolt.StoreLogs(fillerEntries(1, 201, 203)) }, 1, 203},
			{func() error { return s.Bolt.StoreLogs(nil) }, 1, 203},
			{func() error { return s.Bolt.StoreLogs(fillerEntries(2, 201, 201)) }, 1, 203},
			{func() error { return s.Bolt.DeleteRange(1, 50) }, 51, 203},
			{func() error { return s.Bolt.DeleteRange(190, 203) }, 51, 189},
			{func() error { return s.Bolt.DeleteRange(51, 189) }, 0, 0},
			{func() error { return s.Bolt.StoreLogs(fillerEntries(1, 300, 301)) }, 300, 301},
		} {
			if err := step.change(); err != nil {
				t.Fatal(err)
			}
			store := s.Bolt.store
			s.Bolt.store = nil
			wantEnds(t, s.Log, step.first, step.last)
			var oldest raft.Log
			if err := s.Log.GetLog(step.first, &oldest); (err != nil && step.first > 0) || oldest.Index != step.first {
				t.Errorf("the oldest entry is %d (%v), want %d", oldest.Index, err, step.first)
			}
			s.Bolt.store = store
		}
	})
}

func TestNoTransactionWhileAnOperationIsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withLog(t, func(s *Stores) {
			end := s.Space.Time()
			time.Sleep(2 * stallLimit)
			for _, err := range []error{s.Log.GetLog(100, &raft.Log{}), s.TrySpace()} {
				if !errors.Is(err, ErrDiskHangs) {
					t.Errorf("error %v, want ErrDiskHangs", err)
				}
			}

			err := s.recordLogEnd()
			if value, _ := s.Bolt.store.Get(logEndKey); err != nil || value != nil {
				t.Errorf("the end of the log was recorded as %x (%v)", value, err)
			}

			log := &SpaceGuard{&WatchedLog{s.Log, &DiskWatch{Space: s.Space}}, s.Space}
			results := make(chan error, 2)
			go func() { results <- log.GetLog(100, &raft.Log{}) }()
			go func() { results <- log.StoreLogs(fillerEntries(1, 201, 201)) }()
			time.Sleep(time.Minute)
			if len(results) > 0 {
				t.Error("Raft's read or write did not wait")
			}
			end()
			if err := errors.Join(<-results, <-results, s.Space.Fault()); err != nil {
				t.Errorf("after the hang: %v", err)
			}
			s.Space.Note(ErrDiskHangs)
			if err := s.TrySpace(); err != nil {
				t.Errorf("the probe cannot end a recorded hang: %v", err)
			}
		})
	})
}

func TestTransactionBeginsWithASystemCall(t *testing.T) {
	withLog(t, func(s *Stores) {
		defer failReads(t, s)()
		if s.Bolt.GetLog(100, &raft.Log{}) == nil || s.Bolt.StoreLogs(fillerEntries(1, 201, 201)) == nil {
			t.Error("a transaction ran although the meta pages cannot be read")
		}
	})
}

// The library panics if it cannot read a committed entry, so its reads must never fail.
func TestRaftWaitsForAnUnreadableEntry(t *testing.T) {
	for _, shutsDown := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			withLog(t, func(s *Stores) {
				repair := failReads(t, s)
				result := make(chan error, 1)
				go func() {
					defer close(result)
					result <- (&SpaceGuard{s.Log, s.Space}).GetLog(100, &raft.Log{})
				}()
				time.Sleep(time.Minute)
				if fault := s.Space.Fault(); !errors.Is(fault, ErrDiskFailed) {
					t.Errorf("fault %v, want ErrDiskFailed", fault)
				}
				if shutsDown {
					s.Space.Close()
					defer repair()
				} else {
					repair()
				}
				if err, returned := <-result; err != nil || returned == shutsDown {
					t.Errorf("shutdown %v: returned %v, with error %v", shutsDown, returned, err)
				}
			})
		})
	}
}

// failLastSync stores entries, and then reports that the sync of the meta page has failed.
func failLastSync(t *testing.T, s *Stores, entries []*raft.Log) {
	t.Helper()
	err := s.Bolt.write(func() error { return errors.Join(s.Bolt.store.StoreLogs(entries), syscall.EIO) })
	if !errors.Is(err, syscall.EIO) {
		t.Fatalf("error %v, want EIO", err)
	}
}

func TestReopenAfterAFailedSync(t *testing.T) {
	withLog(t, func(s *Stores) {
		failed := s.Bolt.store
		failLastSync(t, s, fillerEntries(1, 201, 201))
		if err := errors.Join(s.Log.GetLog(100, &raft.Log{}), s.TrySpace()); err != nil {
			t.Fatal(err)
		}
		if s.Bolt.store == failed {
			t.Error("the store whose sync failed is still in use")
		}
	})
}

// A volume that has gone away may uncover an older copy of the data path.
func TestReopenRejectsAnotherFile(t *testing.T) {
	if os.PathSeparator != '/' {
		t.Skip("an open file cannot be renamed")
	}
	withLog(t, func(s *Stores) {
		failLastSync(t, s, nil)
		err := errors.Join(os.Rename(s.logPath, s.logPath+".moved"), os.WriteFile(s.logPath, nil, 0o600))
		if err != nil {
			t.Fatal(err)
		}
		if s.TrySpace() == nil {
			t.Error("the write succeeded, want an error")
		}
		wantEnds(t, s.Log, 1, 200)
	})
}

// A failed write may have reached the disk, for example if only its final sync failed. If fewer
// entries replace it, none of the old ones may remain after them.
func TestNothingIsLeftOfAFailedWrite(t *testing.T) {
	withLog(t, func(s *Stores) {
		for range 2 {
			failLastSync(t, s, fillerEntries(1, 201, 203))
		}
		for _, entries := range [][]*raft.Log{fillerEntries(2, 201, 201), fillerEntries(2, 202, 203)} {
			if err := s.Log.StoreLogs(entries); err != nil {
				t.Fatal(err)
			}
			wantEnds(t, s.Log, 1, entries[len(entries)-1].Index)
			wantEnds(t, s.Bolt.store, 1, entries[len(entries)-1].Index)
		}
	})
}

// A change damages a file, given the offset of the key of an entry. The entry follows its key.
type change func(content []byte, key, pageSize int)

func zeroPage(content []byte, key, pageSize int) { clear(content[key-key%pageSize:][:pageSize]) }
func zeroKey(content []byte, key, _ int)         { clear(content[key:][:8]) }
func breakEntry(content []byte, key, _ int)      { content[key+8] = 0xc1 }

// damageEntry changes the open LogFile at a filler entry, until the returned function is called.
func damageEntry(t *testing.T, s *Stores, index uint64, damage change) (repair func()) {
	t.Helper()
	intact, err := os.ReadFile(s.logPath)
	if err != nil {
		t.Fatal(err)
	}
	write := func(content []byte) {
		if _, err := s.Bolt.file.WriteAt(content, 0); err != nil {
			t.Fatal(err)
		}
	}
	damaged := bytes.Clone(intact)
	const mapOfSixFields = 0x86
	key := bytes.Index(intact, append(binary.BigEndian.AppendUint64(nil, index), mapOfSixFields))
	damage(damaged, key, int(s.Bolt.pageSize))
	write(damaged)
	return func() { write(intact) }
}

// Raft has read a corrupt entry, and the snapshot ends at 150. Deleting the log up to there must not turn
// other damage into a fault.
func TestCompactionAvoidsWhatBoltCannotDelete(t *testing.T) {
	config, store := raft.DefaultConfig(), raft.NewInmemStore()
	config.LocalID, config.LogOutput = "r1", io.Discard
	_, transport := raft.NewInmemTransport("")
	// This instance has nothing new to snapshot, which is no reason to keep the log.
	idle, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Shutdown()
	for name, c := range map[string]struct {
		read, index uint64
		damage      change
		first       uint64
	}{
		"a corrupt entry": {150, 100, breakEntry, 151},
		"not covered yet": {151, 100, breakEntry, 1},
		"already deleted": {0, 100, breakEntry, 1},
		"the first entry": {1, 100, breakEntry, 151},
		"a page of zeros": {50, 100, zeroPage, 1},
		"the last key":    {50, 200, zeroKey, 1},
	} {
		withLog(t, func(s *Stores) {
			s.RaftLog, s.Snapshots = s.Log, newSnapshotStore(nil, "", Entry{150, 1})
			damageEntry(t, s, c.index, c.damage)
			s.Discard(c.read)
			if err := (&Compactor{Stores: s, Raft: idle}).Compact(t.Context(), true); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			wantEnds(t, s.Log, c.first, 200)
			if c.first > 1 { // The corrupt entry is gone, so the next compaction keeps the trailing entries.
				s.Snapshots = newSnapshotStore(nil, "", Entry{180, 1})
				if err := (&Compactor{Stores: s, Raft: idle}).Compact(t.Context(), true); err != nil {
					t.Errorf("%s: %v", name, err)
				}
				wantEnds(t, s.Log, c.first, 200)
			}
		})
	}
}

func TestUnreadablePageIsRememberedUntilItIsRead(t *testing.T) {
	for name, reread := range map[string]func(*Stores) error{
		"by Raft":      func(s *Stores) error { return s.Bolt.GetLog(100, new(raft.Log)) },
		"by reopening": func(s *Stores) error { failLastSync(t, s, nil); return s.TrySpace() },
	} {
		withLog(t, func(s *Stores) {
			repair := damageEntry(t, s, 100, zeroPage)
			for _, err := range []error{s.Bolt.GetLog(100, new(raft.Log)), s.Bolt.GetLog(50, new(raft.Log))} {
				if blocked := s.CheckRestart(); !errors.Is(blocked, ErrUnreadablePage) {
					t.Errorf("after %v, the restart check returns %v", err, blocked)
				}
			}
			for covered, want := range map[uint64]int{99: 1, 100: 0} {
				s.Snapshots = newSnapshotStore(nil, "", Entry{covered, 1})
				if s.Discard(100); len(s.Snapshots.unreadable) != want {
					t.Errorf("with a snapshot at %d, want %d requests for another", covered, want)
				}
			}
			if repair(); s.Bolt.canDelete() {
				t.Error("the bad sector was read again without need")
			}
			if err := reread(s); err != nil || s.Bolt.hasUnreadablePage() {
				t.Errorf("%s: the page still counts as unreadable (%v)", name, err)
			}
			s.Snapshots = newSnapshotStore(nil, "", Entry{100, 1})
			if s.Discard(100); len(s.Snapshots.unreadable) == 0 {
				t.Error("a corrupt entry is not deleted")
			}
		})
	}
}

func TestUnreadablePageCountsWhileItIsInTheLog(t *testing.T) {
	var b syncedBolt
	b.ends.Store(&logEnds{first: 5, last: 9})
	for index, want := range map[uint64]bool{4: false, 5: true, 9: true, 10: false} {
		if b.unreadable.Store(index); b.hasUnreadablePage() != want {
			t.Errorf("entry %d: want %v", index, want)
		}
	}
}

// A regular compaction reaches the damage. The disk takes writes, so waiting for that would be wrong advice.
func TestCompactionThatMeetsDamageNamesIt(t *testing.T) {
	for want, damage := range map[error]change{ErrUnreadablePage: zeroPage, ErrCorruptEntry: breakEntry} {
		withLog(t, func(s *Stores) {
			damageEntry(t, s, 100, damage)
			w := &WatchedLog{s.Log, &DiskWatch{Space: s.Space}}
			if err := w.DeleteRange(1, 99); err == nil || !errors.Is(w.Fault(), want) {
				t.Errorf("error %v, fault %v, want %v", err, w.Fault(), want)
			}
		})
	}
}

// A store that bbolt has closed says nothing about its entries, and takes no more.
func TestClosedStoreIsNotCorrupt(t *testing.T) {
	withLog(t, func(s *Stores) {
		_ = s.Bolt.store.Close()
		for _, err := range []error{s.Bolt.GetLog(100, new(raft.Log)), s.Bolt.StoreLogs(fillerEntries(1, 201, 201))} {
			if err == nil || isDamage(err) {
				t.Errorf("error %v", err)
			}
		}
		wantEnds(t, s.Bolt, 1, 200)
	})
}

func TestPanicsBecomeErrors(t *testing.T) {
	var none []int
	for _, c := range []struct {
		run  func()
		want error
	}{
		{func() { (&abortingLogger{armed: true}).Errorf("", 1, syscall.EFBIG) }, syscall.EFBIG},
		{func() { (&abortingLogger{}).Errorf("", syscall.EFBIG) }, nil},
		{func() { panic("assertion failed") }, ErrUnreadablePage},
		{func() { _ = none[len(t.Name())] }, ErrUnreadablePage},
	} {
		var err error
		func() {
			defer catchFaults(&err)()
			c.run()
		}()
		if !errors.Is(err, c.want) || isDamage(err) != isDamage(c.want) {
			t.Errorf("error %v, want %v", err, c.want)
		}
	}
}

func TestDamagedLogEndIsIgnored(t *testing.T) {
	withLog(t, func(s *Stores) {
		intact := encodeNumber(200)
		for index, want := range map[string]uint64{string(intact): 200, string(intact[:7]): 0, string(intact[:8]): 0} {
			meta, err := readMetaOf(s.logPath)
			store := raft.NewInmemStore()
			err = errors.Join(err, store.Set(logEndKey, slices.Concat(encodeNumber(meta.transaction), []byte(index))))
			if got, err2 := recordedLogEnd(s.logPath, store); got != want || errors.Join(err, err2) != nil {
				t.Errorf("%x is the index %d (%v, %v), want %d", index, got, err, err2, want)
			}
		}
	})
}
