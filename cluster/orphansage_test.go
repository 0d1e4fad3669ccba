package cluster

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// awaitExpiry waits until no replica lists the nsqd, and returns the time.
func (c *testCluster) awaitExpiry(n int) time.Time {
	c.t.Helper()
	eventually.True(c.t, eventually.Soon, fmt.Sprintf("nsqd %d expires", n), func() error {
		for _, r := range c.running() {
			if lists(r.registry.State(), "topic", n) {
				return errors.New(r.Name() + " lists it")
			}
		}
		return nil
	})
	return time.Now()
}

// Orphans of one replica that began at different times expire at different times, each after the whole grace.
func TestYoungerOrphansStay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		grace := 2 * time.Second
		c := newTestCluster(t, 3, func(_ int, cfg *Config) { cfg.ReplicaGrace = grace })
		c.raiseFormat()
		first, second := connect(t, c.replicas[0], 1), connect(t, c.replicas[0], 2)
		c.checkSameState()
		first.Detach()
		time.Sleep(grace / 2)
		began := time.Now()
		second.Detach()
		c.checkCounts(0, 2)
		c.awaitExpiry(1)
		if lived := c.awaitExpiry(2).Sub(began); lived < grace {
			t.Errorf("the second lived for %s, of a grace of %s", lived, grace)
		}
	})
}

// After the isolation timeout without a leader all nsqds were disconnected, so the grace begins again.
func TestGraceRestartsAfterIsolation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		grace := 3 * time.Second
		c := newTestCluster(t, 3, func(_ int, cfg *Config) {
			cfg.ReplicaGrace, cfg.IsolationTimeout = grace, 500*time.Millisecond
		})
		c.raiseFormat()
		nsqd := connect(t, c.replicas[0], 1)
		nsqd.Ping()
		c.checkSameState()
		nsqd.Detach()
		c.checkCounts(0, 1)
		time.Sleep(2 * grace / 3)
		for _, r := range c.replicas {
			c.cutOff(r)
		}
		var isolated time.Time
		eventually.True(t, eventually.Soon, "no leader for long", func() error {
			for _, r := range c.replicas {
				if !r.reads.IsIsolated() {
					isolated = time.Time{}
					return errors.New(r.Name() + " has one")
				}
			}
			if isolated.IsZero() {
				isolated = time.Now()
			}
			if time.Since(isolated) < 10*await.Period(grace) { // so that it is seen
				return errors.New("not for long")
			}
			return nil
		})
		if !lists(c.replicas[0].registry.State(), "topic", 1) {
			t.Fatal("it has expired before")
		}
		c.heal()
		if lived := c.awaitExpiry(1).Sub(isolated); lived < grace {
			t.Errorf("it lived for %s after that, of a grace of %s", lived, grace)
		}
	})
}

// A leader that was suspended declares no replica lost because of heartbeats that failed before, because answers may
// have arrived meanwhile.
func TestNoReplicaIsLostAcrossAPause(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var paused atomic.Bool
		paused.Store(true)
		c := newTestCluster(t, 3, func(_ int, cfg *Config) { cfg.Paused = func(time.Time) bool { return paused.Load() } })
		c.checkSameState()
		gone := c.follower()
		c.stop(c.index(gone))
		isLost := func() bool {
			known, _ := c.leader().registry.State().Replica(gone.ID())
			return known.Lost
		}
		if plainraft.BecomesTrue(6*gone.cfg.RaftTimeout, isLost) {
			t.Error("it is lost")
		}
		paused.Store(false)
		eventually.True(t, eventually.Soon, "the replica is lost", func() error {
			if !isLost() {
				return errors.New("not yet")
			}
			return nil
		})
	})
}
