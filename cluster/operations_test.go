package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/membership"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// refused checks that an operation returned a refusal of the given kind with all the given words.
func refused(t *testing.T, err, kind error, words ...string) {
	t.Helper()
	refusal, ok := api.AsPermanent(err)
	if !ok || !errors.Is(err, kind) {
		t.Errorf("error %v, want a refusal (%v)", err, kind)
		return
	}
	for _, w := range words {
		if !strings.Contains(refusal.Reason, w) {
			t.Errorf("reason %q, want %q in it", refusal.Reason, w)
		}
	}
}

// reopen waits until the i-th replica asks for a restart, and restarts it as the daemon does.
func (c *testCluster) reopen(i int) *Replica {
	c.t.Helper()
	old := c.replicas[i]
	select {
	case <-old.membership.Restart():
	case <-time.After(eventually.Soon):
		c.t.Fatal("the replica does not restart")
	}
	left, alter := old.membership.HasLeft(), c.alter
	c.stop(i)
	c.alter = func(j int, cfg *Config) {
		if alter != nil {
			alter(j, cfg)
		}
		cfg.Left = left
		cfg.Gossip.Join = nil
	}
	defer func() { c.alter = alter }()
	return c.start(i)
}

func (c *testCluster) index(r *Replica) int {
	for i, is := range c.replicas {
		if is == r {
			return i
		}
	}
	c.t.Fatal("not one of them")
	return 0
}

// awaitDead waits until the leader considers the replica with the given id dead.
func (c *testCluster) awaitDead(id string) {
	c.t.Helper()
	eventually.True(c.t, 3*eventually.Soon, "replica dead", func() error {
		return c.leader().detector.CheckDead(c.t.Context(), id)
	})
}

// If a replica is told to join while it is about to form a cluster, it does only one of the two.
func TestJoinAtTheStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 1, nil)
		c.replicas = append(c.replicas, nil)
		c.alter = func(_ int, cfg *Config) { cfg.BootstrapExpect, cfg.Gossip.Join = 1, nil }
		second := c.start(1)
		if err := joinError(second, c.replicas[0].gossip.Address); err != nil {
			t.Fatal(err)
		}
		if second.data.Cluster() != "" && second.data.Cluster() != c.replicas[0].data.Cluster() {
			second = c.reopen(1)
		}
		c.awaitRole(second.ID(), "voter")
		waitReady(t, second)
	})
}

func joinError(r *Replica, address string) error {
	_, err := r.membership.Join(context.Background(), address)
	return err
}

// A replica may crash after it has decided to restart as a blank one, and before its data is deleted.
func TestResetAfterACrash(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		r := openReady(t, cfg)
		change(t, r, fsm.CreateTopic("topic"))
		if err := r.membership.RestartBlank([]string{"127.0.0.1:1"}); err != nil {
			t.Fatal(err)
		}
		id := r.ID()
		mustClose(t, r)
		r = open(t, cfg)
		if r.ID() == id || r.data.Cluster() != "" || r.registry.State().Counts().Topics != 0 {
			t.Errorf("it is not blank: id %s, %+v", r.ID(), r.local.Stats())
		}
		if got := r.gossip.Addresses(); len(got) != 1 || got[0] != "127.0.0.1:1" {
			t.Errorf("it looks at %v", got)
		}
		time.Sleep(2 * membership.FormationPoll)
		if r.data.Cluster() != "" {
			t.Error("it formed a cluster of its own")
		}
	})
}

// If one of three voters is dead, the cluster cannot lose another vote. So no voter is demoted, and only a living
// replica is promoted.
func TestVotesAreNotChangedWithoutAMajority(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		gone := c.follower()
		c.stop(c.index(gone))
		leading, other := c.leader(), c.follower()
		pilot := leading.leader.PilotRaft()
		if err := pilot.DemoteVoter(raft.ServerID(other.ID()), 0, eventually.Soon).Error(); err == nil {
			t.Error("a voter was demoted")
		}
		if err := leading.raft.AddNonvoter("newcomer", "newcomer", 0, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		if err := pilot.AddVoter("newcomer", "newcomer", 0, eventually.Soon).Error(); err == nil {
			t.Error("one that does not answer was promoted")
		}
		change(t, leading, fsm.CreateTopic("topic"))
	})
}
