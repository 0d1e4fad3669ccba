package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// The choice depends on which replicas the leader and the others reach by calls now.
func TestBetterConnectedVoter(t *testing.T) {
	inBubble(t, func(t *testing.T) {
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
		c.net.block(link{c.index(third), c.index(leader)}) // It still responds to the leader.
		third.router.forwarder.Close()
		third.client.Close() // This closes only its idle connections.
		says(f.data.ID)
		choose("")
	})
}

// If a voter is dead, leadership does not move, because no other voter reaches it either.
func TestDeadVoterMovesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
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
	})
}

// Leadership does not move either if a voter answers calls, but no heartbeats, as during a snapshot.
func TestBusyVoterMovesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		busy := c.choose("follower")
		c.net.dropAppends(func(l link, _ bool) bool { return l.to == busy })
		c.checkLeaderStays()
	})
}

// checkLeaderStays checks that the leader is still in office long after a voter has stopped responding.
func (c *testCluster) checkLeaderStays() {
	c.t.Helper()
	if leader := c.leader(); !leader.leadsBesideSilence(c.t, leader.raft.CurrentTerm()) {
		c.t.Error("leadership has moved")
	}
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
