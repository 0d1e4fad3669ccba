package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func withOverlay(_ int, cfg *Config) {
	cfg.Limits.Overlay, cfg.Limits.RegisterWindow = true, 2
	cfg.IsolationTimeout = 3 * time.Second
}

// local returns what a client of the replica reads.
func local(t testing.TB, r *Replica) *fsm.State {
	t.Helper()
	s, err := r.ReadFresh(context.Background(), consistency.Local, "")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// checkAlone waits until a replica with an overlay is isolated, and checks that it keeps serving and reports the lost
// quorum.
func checkAlone(t *testing.T, last *Replica) {
	t.Helper()
	eventually.True(t, eventually.Soon, "isolated", func() error {
		if !last.reads.IsIsolated() {
			return errors.New("not isolated")
		}
		return nil
	})
	if ok, reason := last.Ready(); !ok || reason == "" || !last.Admits() {
		t.Errorf("ready %v, reason %q, admits nsqds: %v", ok, reason, last.Admits())
	}
	if s := last.Status(t.Context()); !s.Registry.Overlay || s.Reason != "" || s.Registry.Pending == 0 {
		t.Errorf("status %+v", s.Registry)
	}
	for _, level := range []consistency.Level{consistency.Leader, consistency.Linearizable} {
		if _, err := last.ReadFresh(t.Context(), level, ""); !errors.Is(err, api.ErrNoLeader) {
			t.Errorf("level %s: error %v, want ErrNoLeader", level, err)
		}
	}
}

// With the overlay, the last of three replicas keeps working as nsqlookupd would. Its reads always include what it has
// acknowledged, and the other replicas get those changes when they return.
func TestLastReplicaWithOverlay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, withOverlay)
		register(t, session(t, c.replicas[2], 1), "old", "channel")
		c.checkSameState()
		last := c.replicas[2]
		if s := local(t, last); s.Committed() != s || last.overlay.On() {
			t.Fatal("an overlay in spite of a majority")
		}
		c.stop(0)
		c.stop(1)
		var evicted atomic.Int32
		early, err := last.OpenSession(nsqd(2), func() { evicted.Add(1) })
		if err != nil {
			t.Fatal(err)
		}
		register(t, early, "new", "channel") // within the window
		if s := local(t, last); !lists(s, "new", 2) || !lists(s, "old", 1) {
			t.Fatalf("a read lacks what was acknowledged: %s", listings(s))
		}
		checkAlone(t, last)
		for i := range 10 {
			register(t, early, fmt.Sprintf("more-%d", i), "channel")
		}
		whole := func() {
			t.Helper()
			if s := local(t, last); !lists(s, "new", 2) || !lists(s, "old", 1) || !lists(s, "more-9", 2) {
				t.Fatalf("a read lacks an nsqd: %s", listings(s))
			}
		}
		whole()
		if n := evicted.Load(); n > 0 {
			t.Errorf("the nsqd was disconnected %d times", n)
		}
		c.start(0)
		c.start(1)
		eventually.True(t, 2*eventually.Soon, "the end of the overlay", func() error {
			whole()
			if last.overlay.On() {
				return errors.New("on")
			}
			return nil
		})
		c.checkSameState()
		whole()
		if s := local(t, last); s.Committed() != s {
			t.Error("still marked")
		}
	})
}

// A replica is cut off for longer than the grace period, so the others drop its nsqds. It lists them throughout, and
// after the partition the others do too.
func TestLongPartitionWithOverlay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, func(i int, cfg *Config) {
			withOverlay(i, cfg)
			cfg.ReplicaGrace = time.Second
		})
		far := c.follower()
		register(t, session(t, far, 1), "old", "channel")
		awaitFormat(t, c.leader())
		c.checkSameState()
		c.cutOff(far)
		register(t, session(t, far, 2), "new", "channel")
		whole := func() {
			t.Helper()
			if s := local(t, far); !lists(s, "new", 2) || !lists(s, "old", 1) {
				t.Fatalf("a read lacks an nsqd: %s", listings(s))
			}
		}
		eventually.True(t, eventually.Soon, "the others drop the nsqd", func() error {
			whole()
			for _, r := range c.running() {
				if r != far && lists(local(t, r), "old", 1) {
					return fmt.Errorf("%s lists it", r.Name())
				}
			}
			return nil
		})
		c.heal()
		eventually.True(t, 2*eventually.Soon, "the end of the overlay", func() error {
			whole()
			if far.overlay.On() {
				return errors.New("on")
			}
			return nil
		})
		whole()
		c.checkSameState()
		whole()
	})
}
