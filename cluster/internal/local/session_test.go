package local

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// closes describes a healthy replica, which closes the sessions of the nsqds that disconnect.
func closes() EndFacts { return EndFacts{} }

// loneSession returns a session whose journal has no Sender.
func loneSession(t testing.TB, cfg SessionConfig, evict func()) (*Session, *journal.Journal) {
	t.Helper()
	j := journal.New("id", 1)
	s, err := NewSessions(cfg, j, closes).Open(nsqdInfo(1), evict)
	if err != nil {
		t.Fatal(err)
	}
	return s, j
}

// checkQueued compares the journal's queue with want.
func checkQueued(t testing.TB, j *journal.Journal, want ...fsm.Change) {
	t.Helper()
	if got := queued(j); !slices.Equal(got, want) {
		t.Fatalf("queued %+v, want %+v", got, want)
	}
}

func TestSessionReportsAnUnreachableMachineOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, j := loneSession(t, testConfig(), func() {})
		s.WatchMachine(func() time.Duration {
			t.Error("the kernel was asked although a PING is not overdue")
			return 0
		})
		s.addSilence(unreachableAfter-time.Second, time.Hour)
		silence := unreachableAfter - 1
		s.WatchMachine(func() time.Duration { return silence })
		s.addSilence(time.Minute, time.Hour)
		checkQueued(t, j, fsm.OpenSession(nsqdInfo(1)))

		silence++
		since := time.Now().Add(-silence).UnixMilli()
		s.addSilence(time.Second, time.Hour)
		silence += time.Second
		s.addSilence(time.Second, time.Hour)
		s.reopen(1)
		s.addSilence(time.Hour, time.Hour)
		silence = 0
		s.addSilence(time.Second, time.Hour)
		checkQueued(t, j, fsm.OpenSession(nsqdInfo(1)), fsm.SetActive(1, true).UnreachableSince(since),
			fsm.OpenSession(nsqdInfo(1)), fsm.SetActive(3, true).UnreachableSince(since),
			fsm.SetActive(3, false).UnreachableSince(since), fsm.SetActive(3, false))
	})
}

func TestSessionQueuesItsChangesInOrder(t *testing.T) {
	s, j := loneSession(t, testConfig(), func() {})
	register(t, s, "topic", "channel")
	s.Ping()
	s.Ping()
	s.addSilence(time.Hour/2, time.Hour)
	s.addSilence(time.Hour, time.Hour)
	s.addSilence(time.Hour, time.Hour)
	s.Ping()
	if _, err := s.Unregister("topic", ""); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s.Close()
	s.addSilence(2*time.Hour, time.Hour)
	checkQueued(t, j, fsm.OpenSession(nsqdInfo(1)), fsm.Register(1, "topic", "channel"), fsm.Settle(1),
		fsm.SetActive(1, false), fsm.SetActive(1, true), fsm.Unregister(1, "topic", ""), fsm.CloseSession(1))
}

// addSilence must decide and queue in one critical section. Otherwise a concurrent PING could be
// queued first, and the registry would end up with the older state.
func TestActivityIsQueuedInOrder(t *testing.T) {
	s, j := loneSession(t, testConfig(), func() {})
	s.Ping()
	next, unlock := iter.Pull(j.Queued("", 1))
	next() // The journal is now locked.
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.addSilence(3*time.Hour, time.Hour)
	}()
	for until := time.Now().Add(50 * time.Millisecond); time.Now().Before(until); {
		if s.mu.TryLock() {
			active := s.active
			s.mu.Unlock()
			if !active {
				t.Error("the session is inactive, but that is not queued")
				break
			}
		}
	}
	unlock()
	<-ended
}

// However a PING races with the timeout, the session and the registry end up agreeing on whether it
// is active.
func TestPingAtTheMomentOfTheTimeout(t *testing.T) {
	for range 3000 {
		s, j := loneSession(t, testConfig(), func() {})
		s.Ping()
		var both sync.WaitGroup
		both.Go(func() { s.addSilence(3*time.Hour, time.Hour) })
		both.Go(s.Ping)
		both.Wait()
		last := queued(j)[j.Length()-1]
		for _, active := range []bool{true, false} {
			if last == fsm.SetActive(1, active) && s.active != active {
				t.Fatalf("session active = %v, but the last value sent to the registry was %v", s.active, active)
			}
		}
	}
}

// A session that the registry has dropped is reopened with all its topics, including the ones whose
// changes were still in flight.
func TestReopen(t *testing.T) {
	s, j := loneSession(t, testConfig(), func() { t.Error("evicted") })
	register(t, s, "topic", "")
	register(t, s, "other", "channel")
	register(t, s, "gone", "")
	if _, err := s.Unregister("gone", ""); err != nil {
		t.Fatal(err)
	}
	s.Ping()
	s.reopen(99) // A different number is ignored.
	if n := s.Number(); n != 1 {
		t.Fatalf("registered as %d", n)
	}
	before := j.Length()
	s.reopen(1)
	s.reopen(1) // A second call is ignored.
	number := s.Number()
	if known := s.sessions.byNumber; len(known) != 1 || known[number] != s {
		t.Errorf("sessions by number = %v", known)
	}
	if number != uint64(before)+1 {
		t.Errorf("registered as %d, want %d", number, before+1)
	}
	var got []string
	for _, c := range queued(j)[before:] {
		got = append(got, fmt.Sprintf("%q", fsm.AppendChange(nil, &c)))
	}
	slices.Sort(got)
	var want []string
	for _, c := range []fsm.Change{fsm.OpenSession(s.info), fsm.Register(number, "topic", ""),
		fsm.Register(number, "other", "channel"), fsm.Settle(number)} {
		want = append(want, fmt.Sprintf("%q", fsm.AppendChange(nil, &c)))
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("queued %s, want %s", got, want)
	}
	s.Close()
	after := j.Length()
	if s.reopen(number); j.Length() != after {
		t.Error("a closed session was reopened")
	}
}

// An inactive session is reopened as inactive.
func TestReopenInactive(t *testing.T) {
	cfg := testConfig()
	s, j := loneSession(t, cfg, func() { t.Error("evicted") })
	s.addSilence(2*cfg.InactiveTimeout+time.Hour, cfg.InactiveTimeout)
	before := j.Length()
	s.reopen(1)
	want := []fsm.Change{fsm.OpenSession(s.info), fsm.SetActive(s.Number(), false)}
	if got := queued(j)[before:]; !slices.Equal(got, want) {
		t.Errorf("queued %v, want %+v", got, want)
	}
}

func TestSessionOfAClosedJournal(t *testing.T) {
	var evicted atomic.Int32
	s, j := loneSession(t, testConfig(), func() { evicted.Add(1) })
	j.Close()
	if _, err := s.Register("topic", ""); !errors.Is(err, api.ErrClosed) {
		t.Errorf("error %v, want ErrClosed", err)
	}
	if s.unapplied != 1 {
		t.Errorf("%d changes pending, want 1: the rejected change must not count", s.unapplied)
	}
	s.Ping()
	if evicted.Load() == 0 {
		t.Error("a PING that cannot be queued must evict the nsqd")
	}
	s.Close()
	if got := s.sessions.All(); len(got) != 0 {
		t.Errorf("%d sessions are left", len(got))
	}
}

// A session never becomes inactive before the timeout, whatever the clock does.
func TestSilenceIsNeverEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		cfg.InactiveTimeout = time.Minute
		s, _ := loneSession(t, cfg, func() {})
		step := await.Period(cfg.InactiveTimeout)
		s.addSilence(2*step, time.Minute) // The longest possible tick, which began before the PING.
		for gone := time.Duration(0); gone < time.Minute; gone += step {
			if !s.active {
				t.Fatalf("inactive after %s", gone)
			}
			s.addSilence(step, time.Minute)
		}
		s.addSilence(2*step, time.Minute)
		if s.active {
			t.Error("active after the timeout")
		}
	})
}

// The changes that reopen a session do not count against its client's share.
func TestReopeningUsesUpNoShare(t *testing.T) {
	s, j := loneSession(t, testConfig(), func() { t.Error("evicted") })
	for n := range 40_000 {
		s.names.add(fmt.Sprintf("topic-with-a-name-of-a-usual-length-%d", n), "")
	}
	s.reopen(1)
	if n := j.Length(); n < 40_000 { // Together they exceed any share.
		t.Fatalf("only %d changes are queued", n)
	}
	if _, err := s.append(new(fsm.Register(0, "another", ""))); err != nil {
		t.Error(err)
	}
}
