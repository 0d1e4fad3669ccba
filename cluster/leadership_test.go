package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/simnet"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// door is a listener that can refuse new connections without closing the open ones.
type door struct {
	net.Listener
	closed atomic.Bool
}

// Accept implements net.Listener.
func (d *door) Accept() (net.Conn, error) {
	for {
		c, err := d.Listener.Accept()
		if err != nil || !d.closed.Load() {
			return c, err
		}
		_ = c.Close()
	}
}

// closeLeader starts a cluster whose leader then refuses new connections, until open is called.
func closeLeader(t *testing.T, n int) (c *testCluster, leader *Replica, open func()) {
	t.Helper()
	all := make([]*door, n)
	c = newTestCluster(t, n, func(i int, cfg *Config) {
		all[i] = &door{Listener: listenForReplicas(t, *cfg)}
		cfg.Listener = all[i]
	})
	c.commit(0)
	leader = c.leader()
	at := &all[c.index(leader)].closed
	at.Store(true)
	return c, leader, func() { at.Store(false) }
}

// The leader is replaced even though it still reaches all other replicas over the connections that are open.
func TestLeaderThatRefusesConnectionsIsReplaced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, closed, open := closeLeader(t, 3)
		eventually.True(t, eventually.Soon, "another replica leads", func() error {
			for _, r := range c.replicas {
				if id := r.leadership.Term().Leader; r != closed && (id == "" || id == closed.ID()) {
					return errors.New("the closed one leads, or none")
				}
			}
			return nil
		})
		for _, r := range c.replicas {
			if r != closed {
				change(t, r, topicChange(10))
			}
		}
		open()
		c.commit(2)
	})
}

func TestReplicaThatCannotReachTheLeaderIsNotReady(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, leader, _ := closeLeader(t, 2) // With two voters, the leader cannot be replaced.
		other := c.replicas[0]
		if other == leader {
			other = c.replicas[1]
		}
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
		c.net.block(link{c.index(third), c.index(leader)}) // It still responds to the leader.
		third.router.forwarder.Close()
		third.client.Close() // This closes only its idle connections.
		says(f.data.ID)
		choose("")
	})
}

// A dead voter does not move leadership, because no other voter can reach it either.
func TestDeadVoterDoesNotMoveLeadership(t *testing.T) {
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

// A voter that responds to RPCs but not to heartbeats, as while it installs a snapshot, is not a reason to transfer
// leadership.
func TestBusyVoterDoesNotMoveLeadership(t *testing.T) {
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

// patient gives the followers a heartbeat timeout of ten minutes.
func (c *testCluster) patient(followers ...*Replica) {
	c.t.Helper()
	for _, r := range followers {
		cfg := r.raft.ReloadableConfig()
		cfg.HeartbeatTimeout, cfg.ElectionTimeout = 10*time.Minute, 10*time.Minute
		if err := r.raft.ReloadConfig(cfg); err != nil {
			c.t.Fatal(err)
		}
	}
}

// When the leader's port closes, the others hold an election without waiting for a heartbeat timeout.
func TestFollowersNoticeADeadLeaderProcess(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader := c.leader()
		var others []*Replica
		for _, r := range c.replicas {
			if r != leader {
				others = append(others, r)
			}
		}
		c.patient(others...)
		leader.port.Close()
		next := c.leader(others...)
		change(t, next, fsm.CreateTopic("after"))
	})
}

func TestClosedConnectionAloneCausesNoElection(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader := c.leader()
		term := leader.raft.CurrentTerm()
		for _, r := range c.replicas {
			r.succession.Ended(leader.ID())
			time.Sleep(time.Second)
			change(t, r, fsm.CreateTopic("t"))
		}
		if leader.raft.CurrentTerm() != term {
			t.Error("the end of a connection has caused an election")
		}
	})
}

// newStalledCluster returns a cluster whose leader sends heartbeats, but cannot replicate a pending entry.
func newStalledCluster(t *testing.T) (c *testCluster, stalled *Replica) {
	t.Helper()
	c = newTestCluster(t, 3, nil)
	c.checkSameState()
	stalled = c.leader()
	from := c.index(stalled)
	c.net.dropAppends(func(l link, heartbeat bool) bool { return l.from == from && !heartbeat })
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

func TestClosedPooledConnectionsDoNotFailRequests(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 2, nil)
		leader, f := c.leader(), c.follower()
		c.cutOff(leader)
		c.heal()
		for range 8 {
			var answer raft.AppendEntriesResponse
			beat := &raft.AppendEntriesRequest{
				RPCHeader: plainraft.HeaderOf(leader.data.ID),
				Term:      leader.raft.CurrentTerm(),
			}
			if err := leader.transport.AppendEntries(raft.ServerID(f.data.ID),
				raft.ServerAddress(f.data.ID), beat, &answer); err != nil {
				t.Fatal(err)
			}
		}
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

// The replicas form a cluster, and each measures its round-trip times.
func TestClusterWithHighLatency(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const oneWay = 150 * time.Millisecond
		worldOf(t).SetNormal(simnet.Link{Delay: oneWay})
		c := newTestCluster(t, 3, func(_ int, cfg *Config) { cfg.RaftTimeout = time.Second })
		register(t, session(t, c.replicas[0], 1), "topic", "")
		c.checkSameState()
		for _, r := range c.replicas {
			eventually.True(t, eventually.Soon, "the round trips are known", func() error {
				for id, seen := range r.detector.Survey(t.Context()) {
					if is := r.peers.RoundTrip(id); id != r.ID() && is < 2*oneWay {
						return fmt.Errorf("that to %s (%s) is %s", r.directory.NameOf(id), seen.Health, is)
					}
				}
				return nil
			})
		}
	})
}
