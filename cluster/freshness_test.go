package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func TestReadiness(t *testing.T) {
	good := readiness{caughtUp: true, isolation: 30 * time.Second}
	for want, spoil := range map[string]func(*readiness){
		"":                                   func(*readiness) {},
		"has not caught up since its start":  func(f *readiness) { f.caughtUp = false },
		"has not caught up since its start ": func(f *readiness) { f.age = -1 },
		"was removed from its cluster":       func(f *readiness) { f.removed = true },
		"has had no leader for 30s": func(f *readiness) {
			f.refusal, f.age = api.ErrIsolated, time.Minute
		},
		"has had no response from the leader for 30s": func(f *readiness) {
			f.refusal, f.age = api.ErrUnanswered, time.Minute
		},
		"has left its cluster":                         func(f *readiness) { f.left, f.caughtUp = true, false },
		"is refused by the cluster that it is to join": func(f *readiness) { f.refused, f.caughtUp = true, false },
		"its registry differs from the leader's":       func(f *readiness) { f.diverges = true },
		api.AwaitsPromotion:                            func(f *readiness) { f.joining = true },
		"is stopping":                                  func(f *readiness) { f.stopped = true },
		"has not caught up with the leader for 34s":    func(f *readiness) { f.age = 34567 * time.Millisecond },
		" ":  func(f *readiness) { f.age = 30 * time.Second },
		"  ": func(f *readiness) { f.age, f.overlay = time.Minute, true },
	} {
		f := good
		spoil(&f)
		want = strings.TrimSpace(want)
		if ok, _, reason := f.isReady(); reason != want || ok != (want == "") {
			t.Errorf("%+v: %v %q, want %q", f, ok, reason, want)
		}
	}
}

// A follower that gets heartbeats, but no entries, does not count as fresh. After the isolation timeout it is not
// ready.
func TestHeartbeatsDoNotMakeFresh(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, func(_ int, cfg *Config) {
			cfg.IsolationTimeout = 2 * time.Second
		})
		c.checkSameState()
		leader, f := c.leader(), c.follower()
		if _, _, _, age := leader.Position(); age != 0 {
			t.Errorf("the leader's age is %s", age)
		}
		c.starve(f)
		change(t, leader, fsm.CreateTopic("topic"))
		committed := time.Now()
		eventually.True(t, eventually.Soon, "the follower is not ready", func() error {
			if asOf := f.reads.FreshAsOf(); asOf.After(committed) {
				t.Fatal("the follower says that it is fresh")
			}
			if known := f.format(); known.At.After(committed) {
				t.Fatal("the follower says that it knows the level in force")
			}
			if ok, _ := f.Ready(); ok {
				return errors.New("it is")
			}
			return nil
		})
		if _, reason := f.Ready(); !strings.Contains(reason, "has not caught up with the leader for ") {
			t.Errorf("reason %q", reason)
		}
		if f.leadership.Term().Leader == "" || !f.Admits() {
			t.Errorf("leader %q, accepts nsqds: %v", f.leadership.Term().Leader, f.Admits())
		}
		if ms := f.Status(t.Context()).LastContactMS; ms < 2000 {
			t.Errorf("the status says %d ms", ms)
		}
		c.heal()
		waitReady(t, f)
		if !strings.Contains(listings(f.registry.State()), `"topic"`) {
			t.Error("it is ready without the topic")
		}
		// At first it may be fresh as of a question that it asked while the topic was committed.
		eventually.True(t, eventually.Soon, "the follower is fresh", func() error {
			if asOf := f.reads.FreshAsOf(); !asOf.After(committed) {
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
func (h *committedTopics) Write(ctx context.Context, r *Replica) {
	for n := 0; await.Sleep(ctx, 30*time.Millisecond); n++ {
		name := fmt.Sprintf("t-%s-%d", r.Name(), n)
		if r.Change(context.Background(), fsm.CreateTopic(name)) == nil {
			h.mu.Lock()
			h.all = append(h.all, committedTopic{name, time.Now()})
			h.mu.Unlock()
		}
	}
}

// check returns an error if the replica's state lacks a topic that was committed by the time as of which it is fresh.
func (h *committedTopics) check(r *Replica) error {
	h.mu.Lock()
	known := h.all[max(0, len(h.all)-200):]
	h.mu.Unlock()
	asOf := r.reads.FreshAsOf()
	state := r.registry.State()
	for _, one := range known {
		if _, there := state.Lookup(one.name); !there && one.done.Before(asOf) {
			return fmt.Errorf("%s lacks %s, committed %s before the time as of which it is fresh",
				r.Name(), one.name, asOf.Sub(one.done))
		}
	}
	return nil
}

// During partitions too, a state that is read after FreshAsOf has everything that was committed by that time.
func TestFreshAsOfIsTrue(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		ctx, stop := context.WithCancel(t.Context())
		var h committedTopics
		var all sync.WaitGroup
		for _, r := range c.replicas {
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
			cut := c.replicas[i%3]
			if i%2 == 0 {
				cut = c.leader()
			}
			c.cutOff(cut)
			await.Sleep(ctx, 700*time.Millisecond)
			c.heal()
			c.leader()
		}
		stop()
		all.Wait()
		c.checkSameState()
		for _, r := range c.replicas {
			begin := time.Now()
			eventually.True(t, eventually.Soon, "fresh again", func() error {
				if !r.reads.FreshAsOf().After(begin) {
					return errors.New(r.Name())
				}
				return nil
			})
		}
	})
}
