package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func TestReplicaThatCannotReachTheLeaderIsNotReady(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 2, nil) // With two voters, the leader cannot be replaced.
		c.commit(0)
		other := c.follower()
		c.refuseDials(other, c.leader())
		eventually.True(t, eventually.Soon, "the leader is known to be closed", func() error {
			_, err := other.access.Closed()
			if err == nil {
				return errors.New("it is not")
			}
			return nil
		})
		if ok, reason := other.Ready(); !ok {
			t.Errorf("it %s, although its own connection is open", reason)
		}
		other.router.forwarder.Close()
		<-other.router.forwarder.Done()
		if ok, reason := other.Ready(); ok || !strings.Contains(reason, "cannot connect to the leader: ") {
			t.Errorf("ready %v: %q", ok, reason)
		}
	})
}

// The leader picks a better connected voter by asking each voter which replicas it can reach now.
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
		const noContactCounts = -time.Hour // This makes the leader ask every voter.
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
		c.refuseDials(third, leader) // It still responds to the leader.
		third.router.forwarder.Close()
		third.client.Close() // This closes only its idle connections.
		says(f.data.ID)
		choose("")
	})
}

// A voter that responds to RPCs but not to heartbeats, as while it installs a snapshot, is not a reason to transfer
// leadership.
func TestBusyVoterDoesNotMoveLeadership(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		busy := c.follower()
		c.drop(func(m message) bool { return m.isTo(busy) && m.isAppend() })
		c.checkLeaderStays()
	})
}

// checkLeaderStays checks that the leader is still in office long after a voter has stopped responding.
func (c *testCluster) checkLeaderStays() {
	c.t.Helper()
	if leader := c.leader(); !leader.leadsDespiteSilentVoter(c.t, leader.raft.CurrentTerm()) {
		c.t.Error("leadership has moved")
	}
}

// leadsDespiteSilentVoter waits until a voter has been silent for a long time, and reports whether r still leads the
// same term.
func (r *Replica) leadsDespiteSilentVoter(t testing.TB, term uint64) bool {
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

// newStalledCluster returns a cluster whose leader sends heartbeats, but cannot replicate a pending entry.
func newStalledCluster(t *testing.T) (c *testCluster, stalled *Replica) {
	t.Helper()
	c = newTestCluster(t, 3, nil)
	c.checkSameState()
	stalled = c.leader()
	c.drop(func(m message) bool { return m.isFrom(stalled) && m.replicates() })
	mustAppend(t, stalled.journal, fsm.CreateTopic("pending"), nil)
	return c, stalled
}

func TestLeaderThatCannotCommitStepsAside(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, stalled := newStalledCluster(t)
		awaitApplied(t, stalled)
		if c.leader() == stalled {
			t.Error("the stalled replica still leads")
		}
		c.checkSameState()
	})
}

// A leader that cannot commit can still transfer leadership. The transfer in hashicorp/raft would
// wait until the target has the pending entry.
func TestTransferFromALeaderThatCannotCommit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, stalled := newStalledCluster(t)
		to := c.follower()
		eventually.True(t, eventually.Soon, "the entry is pending", func() error {
			if stalled.leadership.Term().Own && stalled.raft.LastIndex() == stalled.raft.CommitIndex() {
				return errors.New("it is not in the log yet")
			}
			return nil
		})
		if leader, err := stalled.Transfer(t.Context(), to.Name()); err != nil || leader != to.Name() {
			t.Fatalf("leader %q, error %v", leader, err)
		}
		if strings.Contains(c.log.String(), "entries do not commit") {
			t.Error("the transfer waited until the leader stepped aside by itself")
		}
	})
}

// A transfer to a follower that receives no entries fails, and the leader keeps committing. The
// transfer in hashicorp/raft would wait for the follower to catch up, and commit nothing meanwhile.
func TestTransferToAStarvedFollowerFails(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader, to := c.leader(), c.follower()
		id := to.ID()
		c.starve(to)
		change(t, leader, fsm.CreateTopic("before")) // The starved follower misses this.
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 2*raftnet.Timeout)
			if err := leader.leader.TransferTo(ctx, id); err == nil {
				t.Error("leadership was handed over")
			}
			cancel()
			change(t, leader, fsm.CreateTopic("between"))
		}
		select {
		case err := <-leader.Failed():
			t.Error(err)
		default:
		}
	})
}

// The transport retries a request to an unreachable follower until the follower is removed or the
// leader is closed.
func TestRetriesEndOnRemovalAndOnClose(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader, f := c.leader(), c.follower()
		c.cutOff(f)
		change(t, leader, fsm.CreateTopic("topic"))
		if err := leader.raft.RemoveServer(raft.ServerID(f.data.ID), 0, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "no call is held", func() error {
			if leader.transport.Busy(f.ID()) {
				return errors.New("it still is")
			}
			return nil
		})
		for _, r := range c.running() {
			if r != leader && r != f {
				c.cutOff(r)
			}
		}
		mustClose(t, leader)
	})
}

func TestDialIsCanceledWhenTheLeaderChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		silent := listen(t) // It accepts connections, and never responds.
		r, leader := c.follower(), c.leader()
		r.peers.Update(leader.ID(), func(known *peers.Record) {
			known.Addresses, known.Hint = []string{silent.Addr().String()}, ""
		})
		over, done := make(chan struct{}), make(chan error, 1)
		go func() {
			_, err := (&router{client: r.client}).connect(&servers.Term{Leader: leader.ID(), Over: over})
			done <- err
		}()
		dialled, err := silent.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = dialled.Close() }()
		close(over)
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("error %v, want that the dial was given up", err)
		}
	})
}
