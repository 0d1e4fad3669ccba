package cluster

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// cutLink cuts the network between two replicas, in both directions.
func (c *testCluster) cutLink(a, b *Replica) {
	c.net.mu.Lock()
	c.net.cuts[[2]string{a.data.ID, b.data.ID}] = true
	c.net.cuts[[2]string{b.data.ID, a.data.ID}] = true
	c.net.mu.Unlock()
	a.port.CloseConns()
	b.port.CloseConns()
}

// The choice depends on which replicas the leader and the others reach by calls now.
func TestBetterConnectedVoter(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	c.checkSameState()
	leader, f := c.leader(), c.follower()
	third := slices.DeleteFunc(c.running(), func(r *Replica) bool { return r == leader || r == f })[0]
	term, ctx, voters := leader.raft.CurrentTerm(), t.Context(),
		[]string{leader.data.ID, f.data.ID, third.data.ID}
	says := func(want ...string) {
		t.Helper()
		slices.Sort(want)
		eventually.True(t, eventually.Soon, "whom the third reaches", func() error {
			a := leader.leader.AskReach(ctx, []string{third.data.ID},
				append(voters, "unknown"))[third.data.ID]
			slices.Sort(a.Reached)
			if !slices.Equal(a.Reached, want) || a.LastIndex != third.raft.LastIndex() || a.LastIndex == 0 {
				return fmt.Errorf("it says %+v", a)
			}
			return nil
		})
	}
	const noContactCounts = -time.Hour // so that all are asked
	choose := func(want string) {
		t.Helper()
		eventually.True(t, eventually.Soon, "the choice", func() error {
			if got, _ := leader.leader.BetterPlaced(ctx, term, noContactCounts); got != want {
				return fmt.Errorf("%q, want %q", got, want)
			}
			return nil
		})
	}
	says(leader.data.ID, f.data.ID)
	choose("")
	c.cutLink(leader, f)
	says(leader.data.ID, f.data.ID)
	choose(third.data.ID)
	c.net.mu.Lock()
	c.net.cuts[[2]string{third.data.ID, leader.data.ID}] = true // one way: it answers the leader
	c.net.mu.Unlock()
	third.router.forwarder.Close()
	third.client.Close() // This closes only its idle connections.
	says(f.data.ID)
	choose("")
}

// If a voter is dead, leadership does not move, because no other voter reaches it either.
func TestDeadVoterMovesNothing(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	c.checkSameState()
	leader := c.leader()
	for i, r := range c.replicas {
		if r != leader {
			c.stop(i)
			break
		}
	}
	c.checkLeaderStays()
}

// Leadership does not move either if a voter answers calls, but no heartbeats, as during a snapshot.
func TestBusyVoterMovesNothing(t *testing.T) {
	var busy atomic.Pointer[string]
	c := newTestCluster(t, 3, func(_ int, cfg *Config) {
		cfg.RaftTimeout = 300 * time.Millisecond // else a busy machine has elections all the time
		cfg.hooks.fault = func(to string, _ bool) error {
			if id := busy.Load(); id != nil && *id == to {
				return port.ErrPartitioned
			}
			return nil
		}
	})
	c.checkSameState()
	busy.Store(&c.follower().data.ID)
	c.checkLeaderStays()
}

// checkLeaderStays checks that a leader keeps its leadership long after a voter has stopped answering. On a busy
// machine there may be an election; then it checks the next leader.
func (c *testCluster) checkLeaderStays() {
	c.t.Helper()
	for range 5 {
		leader := c.leader()
		if leader.leadsBesideSilence(c.t, leader.raft.CurrentTerm()) {
			return
		}
	}
	c.t.Error("leadership moves again and again")
}

// leadsBesideSilence waits until a voter has been silent for long, and reports whether the term is still the same.
func (r *Replica) leadsBesideSilence(t testing.TB, term uint64) bool {
	t.Helper()
	silent := duties.SilentTimeouts * r.cfg.RaftTimeout
	eventually.True(t, eventually.Soon, "a voter is silent for long", func() error {
		if r.raft.CurrentTerm() != term {
			return nil
		}
		for _, last := range r.transport.LastContacts(term, r.servers.OtherVoters()) {
			if time.Since(last) > 3*silent {
				return nil
			}
		}
		return errors.New("not yet")
	})
	if best, why := r.leader.BetterPlaced(t.Context(), term, silent); best != "" {
		t.Errorf("%s would be better: %s", best, why)
	}
	return r.leadership.Term().Own && r.raft.CurrentTerm() == term
}
