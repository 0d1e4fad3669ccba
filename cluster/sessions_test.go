package cluster

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// Without a window, a change is acknowledged only after it has been applied.
func TestZeroRegisterWindow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.Limits.RegisterWindow = 0
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		disk.slow(2 * time.Millisecond)
		s := session(t, r, 1)
		for i := range 30 {
			topic := fmt.Sprintf("topic-%d", i)
			register(t, s, topic, "channel")
			if !lists(r.registry.State(), topic, 1) {
				t.Fatalf("%s: OK came before the commit", topic)
			}
			if pending, err := s.Unregister(topic, ""); pending || err != nil {
				t.Fatal(pending, err)
			}
			if lists(r.registry.State(), topic, 1) {
				t.Fatalf("%s: OK came before the commit", topic)
			}
		}
	})
}

// With a window of N, N changes are acknowledged before any is committed. The next one waits.
func TestRegisterWindow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const window = 5
		cfg := testConfig(t)
		cfg.Limits.RegisterWindow = window
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s, other := session(t, r, 1), session(t, r, 2)
		awaitApplied(t, r)
		disk.hang()
		for i := range window {
			register(t, s, fmt.Sprintf("topic-%d", i), "")
		}
		over := make(chan error)
		go func() {
			pending, err := s.Register("over", "")
			if pending {
				err = errors.New("pending")
			}
			over <- err
		}()
		select {
		case err := <-over:
			t.Fatalf("answered beyond the window: %v", err)
		case <-time.After(50 * time.Millisecond):
		}
		register(t, other, "other", "") // Each session has its own window.
		disk.repair()
		if err := <-over; err != nil {
			t.Fatal(err)
		}
		if !lists(read(t, r), "over", 1) {
			t.Error("registered, but not listed")
		}
		eventually.True(t, eventually.Soon, "nothing counts as pending", func() error {
			if n := s.Unapplied(); n != 0 {
				return fmt.Errorf("%d changes do", n)
			}
			return nil
		})
	})
}

// A change that exceeds the commit timeout is reported as pending. Reads do not wait for it, because it was not
// acknowledged, but it is applied later.
func TestSlowChangeIsPending(t *testing.T) {
	for _, window := range []int{0, 3} {
		runInBubble(t, fmt.Sprint(window), func(t *testing.T) {
			cfg := testConfig(t)
			cfg.Limits.RegisterWindow = window
			cfg.CommitTimeout = 30 * time.Millisecond
			disk := withDisk(t, &cfg)
			r := openReady(t, cfg)
			s := session(t, r, 1)
			awaitApplied(t, r)
			disk.hang()
			for i := range window {
				register(t, s, fmt.Sprintf("early-%d", i), "")
			}
			acked := r.journal.Acked.Load()
			for i := range 3 {
				if pending, err := s.Register(fmt.Sprintf("late-%d", i), ""); !pending || err != nil {
					t.Fatalf("pending %v, error %v", pending, err)
				}
			}
			if pending, err := s.Unregister("late-1", ""); !pending || err != nil {
				t.Fatalf("pending %v, error %v", pending, err)
			}
			if now := r.journal.Acked.Load(); now != acked {
				t.Errorf("change %d counts as acknowledged, want %d: a read would wait for it", now, acked)
			}
			disk.repair()
			eventually.True(t, eventually.Soon, "what was pending", func() error {
				now := read(t, r)
				if !lists(now, "late-0", 1) || lists(now, "late-1", 1) || !lists(now, "late-2", 1) {
					return errors.New("not there")
				}
				return nil
			})

			eventually.True(t, eventually.Soon, "OK again", func() error {
				if pending, err := s.Register("again", ""); pending || err != nil {
					return fmt.Errorf("pending %v, error %v", pending, err)
				}
				return nil
			})
		})
	}
}

// A change that is too large for the log must not block the changes of other clients.
func TestOversizedChangeIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		info := nsqd(1)
		info.Hostname = string(make([]byte, journal.MaxChangeBytes+1))
		if _, err := r.OpenSession(info, func() {}); !errors.Is(err, api.ErrTooLarge) {
			t.Errorf("error %v, want ErrTooLarge", err)
		}
		info.Hostname = string(make([]byte, journal.MaxChangeBytes-1024))
		if _, err := r.OpenSession(info, func() {}); err != nil {
			t.Error(err)
		}
		register(t, session(t, r, 2), "topic", "")
		awaitApplied(t, r)
		if !lists(read(t, r), "topic", 2) {
			t.Error("the next change does not arrive")
		}
	})
}

// A replica acknowledges only a limited number of changes before they are applied. The next change is reported as
// pending after the commit timeout. Reads do not wait for it, but it is applied later.
func TestUnappliedChangesAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.Limits.RegisterWindow = journal.MaxUnapplied
		cfg.CommitTimeout = 100 * time.Millisecond
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		first, second := session(t, r, 1), session(t, r, 2)
		awaitApplied(t, r)
		disk.hang()
		for n := range journal.MaxUnapplied {
			register(t, []*journal.Session{first, second}[n%2], topicChange(n).Topic, "")
		}
		acked := r.journal.Acked.Load()
		if pending, err := first.Register("over", ""); !pending || err != nil {
			t.Fatalf("pending %v, error %v", pending, err)
		}
		if now := r.journal.Acked.Load(); now != acked {
			t.Errorf("change %d counts as acknowledged, want %d: a read would wait for it", now, acked)
		}
		disk.repair()
		awaitApplied(t, r)
		if !lists(read(t, r), "over", 1) {
			t.Error("registered, but not listed")
		}
		register(t, second, "again", "")
	})
}

func TestLastUpdate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		before := time.Now()
		s := session(t, r, 1)
		incarnation := r.Status(t.Context()).Incarnation
		key := fsm.SessionKey{Replica: r.ID(), Incarnation: incarnation, Number: s.Number()}
		first := r.LastUpdate(key)
		if first.Before(before) || first.After(time.Now()) {
			t.Errorf("last update %s, want about %s", first, before)
		}
		eventually.True(t, eventually.Soon, "a later PING", func() error {
			s.Ping()
			if !r.LastUpdate(key).After(first) {
				return errors.New("not later")
			}
			return nil
		})
		for _, other := range []fsm.SessionKey{
			{Replica: "other", Incarnation: incarnation, Number: s.Number()},
			{Replica: r.ID(), Incarnation: incarnation + 1, Number: s.Number()},
			{Replica: r.ID(), Incarnation: incarnation, Number: s.Number() + 1},
		} {
			if got := r.LastUpdate(other); !got.IsZero() {
				t.Errorf("last update of %+v is %s", other, got)
			}
		}
		endSession(s)
		if got := r.LastUpdate(key); !got.IsZero() {
			t.Errorf("last update of a closed session is %s", got)
		}
	})
}

// The facts that decide how a session ends reflect the replica's current state.
func TestSessionEndingFacts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var wasPaused atomic.Bool
		c := newTestCluster(t, 3, func(_ int, cfg *Config) {
			cfg.Paused = func(since time.Time) bool {
				return wasPaused.Load() && time.Since(since) >= journal.RecentContact(cfg.RaftTimeout)
			}
		})
		r := c.follower()
		eventually.True(t, eventually.Soon, "a healthy follower", func() error {
			if f := r.endings.facts(); f.Leads || !f.Leader || f.Contact <= 0 || f.Contact > f.Recent ||
				f.Isolated || f.Leaving || f.Lost || f.Unready || f.Paused {
				return fmt.Errorf("%+v", f)
			}
			return nil
		})
		if f := c.leader().endings.facts(); !f.Leads {
			t.Errorf("the leader: %+v", f)
		}
		r.dispatcher.diverges.Store(true)
		if r.endings.facts().Unready {
			t.Error("no load balancer was told that it is not ready")
		}
		if ok, _ := r.Ready(); ok || !r.endings.facts().Unready {
			t.Error("load balancers close its connections from now on")
		}
		wasPaused.Store(true)
		r.reads.Isolated.Store(true)
		r.self.left.Store(true)
		r.journal.SetLost(true)
		if f := r.endings.facts(); !f.Isolated || !f.Leaving || !f.Lost || !f.Paused {
			t.Errorf("%+v", f)
		}
		r.self.left.Store(false)
	})
}

func TestRemovedReplicaCountsAsLeaving(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		r := c.leader()
		if r.endings.facts().Leaving {
			t.Error("it is leaving from the beginning")
		}
		if err := r.raft.RemoveServer(raft.ServerID(r.ID()), 0, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "it is out", func() error {
			if !r.servers.Removed() {
				return errors.New("it is not")
			}
			return nil
		})
		if f := r.endings.facts(); !f.Leaving {
			t.Errorf("%+v", f)
		}
	})
}

// The journal must be told when the process was paused, because it turns a CloseSession that was
// queued during a pause into a detach.
func TestJournalIsToldOfPauses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		mark := time.Now()
		cfg := testConfig(t)
		cfg.Paused = func(since time.Time) bool { return since.Equal(mark) }
		late := openReady(t, cfg).journal.LateClose
		if !late.Paused(mark) || late.Paused(mark.Add(1)) || late.After != journal.CloseAge {
			t.Errorf("a close may wait for %s, a pause is seen: %v", late.After, late.Paused(mark))
		}
	})
}
