package local

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// The total size of large IDENTIFYs is bounded, and detached sessions count until their grace
// period expires. Small IDENTIFYs are always accepted.
func TestLargeInfosAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.CommitTimeout, cfg.ReplicaGrace = time.Millisecond, time.Minute
		j := journal.New("id", 1)
		ss := NewSessions(cfg, j, closes)
		apply := func() { j.Observe(j.Newest(), ok) }
		fill := func() (taken []*Session) {
			t.Helper()
			for {
				s, err := ss.Open(largeNsqd(len(taken)), func() {})
				if errors.Is(err, api.ErrOverloaded) {
					return taken
				}
				if err != nil || len(taken) > 2*maxLargeInfos/(60<<10) {
					t.Fatalf("%d are taken, error %v", len(taken), err)
				}
				taken = append(taken, s)
				apply()
			}
		}
		all := fill()
		if n, size := len(all), 60<<10; n*size > maxLargeInfos || (n+2)*size < maxLargeInfos {
			t.Errorf("%d large ones are taken", n)
		}
		if _, err := ss.Open(nsqdInfo(1), func() {}); err != nil {
			t.Errorf("a small IDENTIFY: %v", err)
		}
		all[0].End(fsm.KindCloseSession)
		if n := len(fill()); n != 0 {
			t.Errorf("%d are taken before the end of another is applied", n)
		}
		apply()
		if n := len(fill()); n != 1 {
			t.Errorf("%d sessions were accepted after one ended, want 1", n)
		}
		all[1].End(fsm.KindDetach)
		all[2].End(fsm.KindCloseSession)
		j.Paused = func(time.Time) bool { return true } // This makes the close late, so it is sent as Detach.
		apply()
		if n := len(fill()); n != 0 {
			t.Errorf("%d are taken while two that were detached are listed", n)
		}
		synctest.Sleep(cfg.ReplicaGrace)
		if n := len(fill()); n != 2 {
			t.Errorf("%d are taken after the grace of two", n)
		}
	})
}

// A closed session counts against the budget until the close itself is applied.
func TestLargeInfoCountsUntilTheEndIsApplied(t *testing.T) {
	cfg := testConfig()
	cfg.CommitTimeout = 0 // Otherwise Open would wait for the commit.
	j := journal.New("id", 1)
	ss := NewSessions(cfg, j, closes)
	s, err := ss.Open(largeNsqd(1), func() {})
	if err != nil {
		t.Fatal(err)
	}
	register(t, s, "topic", "")
	s.End(fsm.KindCloseSession)
	for applied := uint64(1); applied <= 3; applied++ {
		j.Observe(applied, ok)
		if free, ended := ss.infos.used == 0, applied == 3; free != ended {
			t.Errorf("%d bytes count when %d of 3 changes are applied", ss.infos.used, applied)
		}
	}
}

// A large IDENTIFY is acknowledged only after it is applied, which limits clients to the speed of
// the log. A small one is acknowledged immediately.
func TestLargeInfoWaitsForTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.CommitTimeout = 700 * time.Millisecond
		j := journal.New("id", 1)
		ss := NewSessions(cfg, j, closes)
		took := func(info fsm.ProducerInfo) time.Duration {
			t.Helper()
			start := time.Now()
			if _, err := ss.Open(info, func() {}); err != nil {
				t.Fatal(err)
			}
			return time.Since(start)
		}
		if d := took(nsqdInfo(1)); d != 0 {
			t.Errorf("a small IDENTIFY waited for %s", d)
		}
		time.AfterFunc(time.Millisecond, func() { j.Observe(2, ok) })
		if d := took(largeNsqd(2)); d != time.Millisecond {
			t.Errorf("a large IDENTIFY that was applied after 1ms waited for %s", d)
		}
		if d := took(largeNsqd(3)); d != patience {
			t.Errorf("a large IDENTIFY that is never applied waited for %s, want %s", d, patience)
		}
	})
}
