package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// connected is an nsqd's session at a replica.
type connected struct{ *journal.Session }

// connect opens a session of the n-th nsqd at a replica, and registers the topic "topic".
func connect(t testing.TB, r *Replica, n int) connected {
	t.Helper()
	var c connected
	eventually.True(t, eventually.Soon, "the replica accepts nsqds", func() (err error) {
		c.Session, err = r.OpenSession(nsqd(n), func() {})
		return err
	})
	register(t, c.Session, "topic", "channel")
	return c
}

// raiseFormat puts the newest format of log entries in force, and waits until all replicas know it.
func (c *testCluster) raiseFormat() {
	c.t.Helper()
	eventually.True(c.t, eventually.Soon, "the format", func() error {
		if l := c.leader(); l.format().Format < fsm.MaxFormat {
			l.leader.ProposeCommands(fsm.RaiseFormat(fsm.MaxFormat))
		}
		for _, r := range c.running() {
			if r.format().Format < fsm.MaxFormat {
				return fmt.Errorf("%s has format %d", r.Name(), r.format().Format)
			}
		}
		return nil
	})
}

// watchListed checks that the ready replicas list the nsqds at all times, until the returned function is called.
func watchListed(t testing.TB, replicas func() []*Replica, nsqds ...int) (end func()) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			for _, r := range replicas() {
				state := r.registry.State()
				for _, n := range nsqds {
					if r.journal.Applied.Load() > 0 && !lists(state, "topic", n) {
						t.Errorf("nsqd %d is missing at %s, index %d", n, r.Name(), state.Index())
						return
					}
				}
			}
			await.Sleep(ctx, 2*time.Millisecond)
		}
	})
	return func() {
		stop()
		watching.Wait()
	}
}

func (c *testCluster) checkCounts(sessions, orphans int) {
	c.t.Helper()
	c.checkSameState()
	if got := c.running()[0].registry.State().Counts(); got.Sessions != sessions || got.Orphans != orphans {
		c.t.Errorf("%d sessions and %d orphans, want %d and %d", got.Sessions, got.Orphans, sessions, orphans)
	}
}

// The sessions of a lost replica are orphans. If their connections close afterwards, they stay listed for the grace
// period.
func TestDisconnectFromALostReplica(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.raiseFormat()
		r := c.follower()
		nsqd := connect(t, r, 1)
		nsqd.Ping()
		c.checkSameState()
		all := c.running()
		defer watchListed(t, func() []*Replica { return all }, 1)()
		r.journal.SetLost(true) // The replica has just learned that it was declared lost.
		nsqd.Close()
		c.checkCounts(0, 1)
	})
}

// A leader that was suspended must not declare a replica lost because of earlier failed heartbeats, since responses may
// have arrived in the meantime.
func TestNoReplicaIsLostAcrossAPause(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var paused atomic.Bool
		paused.Store(true)
		c := newTestCluster(t, 3, func(_ int, cfg *Config) {
			cfg.Paused = func(time.Time) bool { return paused.Load() }
		})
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
