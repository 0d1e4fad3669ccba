package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// connected is an nsqd with a session at a replica. Its session ends as package tcpproto would end it.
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

// The sessions of a lost replica are orphans. If their connections end afterwards, they stay listed for the grace.
func TestHangUpAtALostReplica(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.raiseFormat()
		r := c.follower()
		nsqd := connect(t, r, 1)
		nsqd.Ping()
		c.checkSameState()
		all := c.running()
		defer watchListed(t, func() []*Replica { return all }, 1)()
		r.journal.SetLost(true) // as if it had just been applied here, and not yet been answered
		nsqd.Close()
		c.checkCounts(0, 1)
	})
}

// Orphans expire after the grace, and not before, even if leadership moves twice in that time.
func TestOrphansAgeAcrossElections(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const grace = 3 * time.Second
		c := newTestCluster(t, 3, func(_ int, cfg *Config) { cfg.ReplicaGrace = grace })
		c.raiseFormat()
		nsqd := connect(t, c.replicas[0], 1)
		c.checkSameState()
		began := time.Now()
		nsqd.Detach()
		moved := began
		eventually.True(t, eventually.Soon, "the orphan expires", func() error {
			if time.Since(moved) > grace/2 {
				for err := errors.New("not yet"); err != nil && time.Since(began) < eventually.Soon; {
					err = c.leader().raft.LeadershipTransfer().Error()
				}
				moved = time.Now()
			}
			for _, r := range c.running() {
				if lists(r.registry.State(), "topic", 1) {
					return errors.New("it is listed")
				}
			}
			return nil
		})
		if took := time.Since(began); took < grace {
			t.Errorf("expired after %s, before the grace of %s", took, grace)
		}
		c.checkCounts(0, 0)
	})
}
