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

func TestWhyNsqdsAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		facts nsqdFacts
		want  error
	}{
		"healthy":                       {nsqdFacts{}, nil},
		"left":                          {nsqdFacts{left: true, connected: true, leaderKnown: true}, api.ErrLeft},
		"no leader":                     {nsqdFacts{isolated: true}, api.ErrIsolated},
		"a leader that does not answer": {nsqdFacts{isolated: true, leaderKnown: true}, api.ErrUnanswered},
		"a leader since a moment":       {nsqdFacts{isolated: true, leaderKnown: true, connected: true}, nil},
	} {
		if got := c.facts.refusal(); !errors.Is(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestNewLeaderAcceptsNsqdsRightAfterIsolation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		r.reads.Isolated.Store(true) // WatchIsolation clears this only at its next check.
		if err := r.refusesNsqds(); err != nil {
			t.Errorf("the leader refuses nsqds: %v", err)
		}
		if ok, reason := r.Ready(); !ok {
			t.Errorf("the leader is not ready: %s", reason)
		}
	})
}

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

// Heartbeats are not enough. Without responses from the leader, the changes of the follower's nsqds cannot commit.
func TestFollowerWithoutResponsesIsIsolated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 2, func(_ int, cfg *Config) { cfg.IsolationTimeout = time.Second })
		c.checkSameState()
		f := c.follower()
		c.drop(message.isCall)
		eventually.True(t, eventually.Soon, "isolated", func() error {
			if f.leadership.Term().Leader == "" || !f.reads.IsIsolated() {
				return fmt.Errorf("leader %q, isolated: %v", f.leadership.Term().Leader, f.reads.IsIsolated())
			}
			return nil
		})
	})
}

// A follower that receives heartbeats but no entries goes stale, and is not ready after the isolation timeout.
func TestHeartbeatsAloneDoNotKeepAFollowerFresh(t *testing.T) {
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
		// Wait, because the follower's freshness may at first be based on a request that it sent
		// before the commit returned.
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

// check returns an error if the replica's state lacks a topic that was committed before the time
// that FreshAsOf reports.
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

// A state that is read after FreshAsOf includes everything that was committed by the returned time.
func TestFreshAsOfHoldsDuringPartitions(t *testing.T) {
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

func TestNotReadyBeforeItHasCaughtUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		disk.hangAfter(writesBeforeFirstEntry + 1) // The first entry is the configuration.
		r := open(t, cfg)
		if _, err := r.Read(context.Background(), ""); !errors.Is(err, api.ErrNotReady) {
			t.Errorf("error %v, want ErrNotReady", err)
		}
		if ready, reason := r.Ready(); ready || reason == "" {
			t.Errorf("ready %v, reason %q", ready, reason)
		}
		if asOf := r.reads.FreshAsOf(); !asOf.IsZero() {
			t.Errorf("fresh as of %s ago", time.Since(asOf))
		}
		if !r.Admits() {
			t.Error("an nsqd must be able to register in the meantime")
		}
		register(t, session(t, r, 1), "topic", "")
		disk.repair()
		waitReady(t, r)
		if !lists(read(t, r), "topic", 1) {
			t.Error("what came early is missing")
		}
	})
}
