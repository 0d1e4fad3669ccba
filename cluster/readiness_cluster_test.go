package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// Heartbeats are not enough. Without responses from the leader, the changes of the follower's nsqds cannot commit.
func TestFollowerWithoutResponsesIsIsolated(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(2, "-isolation-timeout=1s")
		w.checkSameState()
		f := w.follower()
		w.drop(message.isCall)
		eventually.True(t, eventually.Soon, "isolated", func() error {
			if _, reason := f.Ready(); f.Term().Leader == "" || reason != "has been unable to commit for 1s" {
				return fmt.Errorf("leader %q, reason %q", f.Term().Leader, reason)
			}
			return nil
		})
	})
}

// A follower that receives heartbeats but no entries goes stale, and is not ready after the isolation timeout.
func TestHeartbeatsAloneDoNotKeepAFollowerFresh(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3, "-isolation-timeout=2s")
		w.checkSameState()
		leader, f := w.leader(), w.follower()
		if _, _, _, age := leader.Position(); age != 0 {
			t.Errorf("the leader's age is %s", age)
		}
		w.starve(f)
		cluster.MustChange(t, leader, fsm.CreateTopic("topic"))
		committed := time.Now()
		eventually.True(t, eventually.Soon, "the follower is not ready", func() error {
			if asOf := f.Reads().FreshAsOf(); asOf.After(committed) {
				t.Fatal("the follower says that it is fresh")
			}
			if ok, _ := f.Ready(); ok {
				return errors.New("it is")
			}
			return nil
		})
		if _, reason := f.Ready(); !strings.Contains(reason, "has not caught up with the leader for ") {
			t.Errorf("reason %q", reason)
		}
		if f.Term().Leader == "" || !f.Admits() {
			t.Errorf("leader %q, accepts nsqds: %v", f.Term().Leader, f.Admits())
		}
		if ms := f.Status(t.Context()).LastContactMS; ms < 2000 {
			t.Errorf("the status says %d ms", ms)
		}
		w.heal()
		cluster.WaitReady(t, f)
		if !strings.Contains(cluster.Listings(f.Registry().State()), `"topic"`) {
			t.Error("it is ready without the topic")
		}
		// Wait, because the follower's freshness may at first be based on a request that it sent
		// before the commit returned.
		eventually.True(t, eventually.Soon, "the follower is fresh", func() error {
			if asOf := f.Reads().FreshAsOf(); !asOf.After(committed) {
				return fmt.Errorf("as of %s before the topic", committed.Sub(asOf))
			}
			return nil
		})
	})
}

// committedTopics holds the committed topics, and when each was known to be committed.
type committedTopics struct {
	mu  sync.Mutex
	all []committedTopic
}

type committedTopic struct {
	name string
	done time.Time
}

// Write makes topics at a replica until the context ends.
func (h *committedTopics) Write(ctx context.Context, r *cluster.Replica) {
	for n := 0; await.Sleep(ctx, 30*time.Millisecond); n++ {
		name := fmt.Sprintf("t-%s-%d", r.Name(), n)
		if r.Change(context.Background(), fsm.CreateTopic(name)) == nil {
			h.mu.Lock()
			h.all = append(h.all, committedTopic{name, time.Now()})
			h.mu.Unlock()
		}
	}
}

// check returns an error if the replica's state lacks a topic that was committed before the time
// that FreshAsOf reports.
func (h *committedTopics) check(r *cluster.Replica) error {
	h.mu.Lock()
	known := h.all[max(0, len(h.all)-200):]
	h.mu.Unlock()
	asOf := r.Reads().FreshAsOf()
	state := r.Registry().State()
	for _, one := range known {
		if _, there := state.Lookup(one.name); !there && one.done.Before(asOf) {
			return fmt.Errorf("%s lacks %s, committed %s before the time as of which it is fresh",
				r.Name(), one.name, asOf.Sub(one.done))
		}
	}
	return nil
}

// A state that is read after FreshAsOf includes everything that was committed by the returned time.
func TestFreshAsOfHoldsDuringPartitions(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		ctx, stop := context.WithCancel(t.Context())
		var h committedTopics
		var all sync.WaitGroup
		for _, r := range w.running() {
			all.Go(func() { h.Write(ctx, r) })
			all.Go(func() {
				for ctx.Err() == nil {
					if err := h.check(r); err != nil {
						t.Error(err)
						return
					}
					await.Sleep(ctx, 5*time.Millisecond)
				}
			})
		}
		for i := range 4 {
			await.Sleep(ctx, 500*time.Millisecond)
			cut := w.running()[i%3]
			if i%2 == 0 {
				cut = w.leader()
			}
			w.cutOff(cut)
			await.Sleep(ctx, 700*time.Millisecond)
			w.heal()
			w.leader()
		}
		stop()
		all.Wait()
		w.checkSameState()
		for _, r := range w.running() {
			begin := time.Now()
			eventually.True(t, eventually.Soon, "fresh again", func() error {
				if !r.Reads().FreshAsOf().After(begin) {
					return errors.New(r.Name())
				}
				return nil
			})
		}
	})
}
