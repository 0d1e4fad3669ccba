package cluster

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// After the isolation timeout without a leader a replica is not ready, disconnects its nsqds and accepts none. Once
// there is a leader, it accepts nsqds again.
func TestIsolation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.IsolationTimeout = 200 * time.Millisecond
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		var evicted atomic.Int32
		if _, err := r.OpenSession(nsqd(1), func() { evicted.Add(1) }); err != nil {
			t.Fatal(err)
		}
		awaitApplied(t, r)
		eventually.True(t, eventually.Soon, "a leader noticed", func() error {
			if silence := r.reads.Leaderless.Load(); silence > 0 {
				return errors.New("the time before the election still counts")
			}
			return nil
		})
		start := time.Now()
		disk.fail(errors.New("input/output error"))
		register(t, session(t, r, 2), "topic", "") // for the leader to notice
		eventually.True(t, eventually.Soon, "isolated", func() error {
			if r.Admits() {
				return errors.New("accepts nsqds")
			}
			return nil
		})
		if after := time.Since(start); after < cfg.IsolationTimeout-2*await.Period(cfg.IsolationTimeout) {
			t.Errorf("isolated after %s", after)
		}
		if ok, reason := r.Ready(); ok || !strings.Contains(reason, "no leader for 200ms") {
			t.Errorf("ready %v, reason %q", ok, reason)
		}
		if _, err := r.OpenSession(nsqd(3), func() {}); !errors.Is(err, api.ErrIsolated) {
			t.Errorf("error %v, want ErrIsolated", err)
		}
		eventually.True(t, eventually.Soon, "eviction", func() error {
			if evicted.Load() == 0 {
				return errors.New("not evicted")
			}
			return nil
		})
		if read(t, r) == nil {
			t.Error("a cut-off replica must still answer")
		}
		disk.repair()
		eventually.True(t, eventually.Soon, "no longer isolated", func() error {
			if ok, reason := r.Ready(); !ok || !r.Admits() {
				return errors.New(reason)
			}
			return nil
		})
		session(t, r, 3)
	})
}

// A follower that gets heartbeats, but no answers from the leader, is isolated too, because the changes of its nsqds
// are not committed.
func TestIsolatedThoughItHearsTheLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 2, func(_ int, cfg *Config) { cfg.IsolationTimeout = time.Second })
		c.checkSameState()
		leader, f := c.leader(), c.follower()
		leader.rpcServer.Close()
		eventually.True(t, eventually.Soon, "isolated", func() error {
			if f.leadership.Term().Leader == "" || !f.reads.IsIsolated() {
				return fmt.Errorf("leader %q, isolated: %v", f.leadership.Term().Leader, f.reads.IsIsolated())
			}
			return nil
		})
	})
}
