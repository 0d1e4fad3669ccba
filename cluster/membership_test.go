package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/membership"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// Gossip keeps listing a dead replica for some seconds after its removal. The leader must not add it again until it
// responds.
func TestRemovedDeadReplicaIsNotAddedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 4, keepDeadVoters)
		gone := c.follower()
		listed, _ := c.leader().members.Get(gone.ID())
		if !listed.Alive {
			t.Fatal("gossip does not know it")
		}
		at := c.index(gone)
		c.stop(at)
		c.awaitDead(gone.ID())
		leading := c.leader()

		eventually.True(t, eventually.Soon, "it is removed", func() error {
			_, err := leading.leader.Remove(t.Context(), gone.Name(), "")
			return err
		})
		leading.members.Put(listed)
		stopping, stop := context.WithCancel(t.Context())
		stop()
		for name, ctx := range map[string]context.Context{"leader is stopping": stopping, "leader asks": t.Context()} {
			for _, heard := range []bool{false, true} {
				if heard {
					leading.peers.Heard(gone.ID()) // An old connection is accepted late.
				}
				is := leading.leader.ReconcileMember(ctx, listed)
				if _, in := leading.servers.All()[gone.ID()]; in {
					t.Fatalf("%s, heard %v: it is taken in again: %+v", name, heard, is)
				}
			}
		}
		if plainraft.BecomesTrue(4*duties.AdmissionPeriod, func() bool {
			_, in := leading.servers.All()[gone.ID()]
			return in
		}) {
			t.Error("it was taken in again")
		}
		c.start(at)
		c.awaitRole(gone.ID(), "voter")
	})
}

// A replica may crash after deciding to reset itself, and before deleting its data.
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

func TestLeaveFlushesAcknowledgedChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 2, nil)
		leader, leaves := c.leader(), c.follower()
		awaitApplied(t, leaves)
		leaves.journal.Ack(leaves.journal.Applied.Load() + 1) // The change is appended below.
		start, left := time.Now(), make(chan error, 1)
		go func() { left <- leaves.Leave(t.Context(), false) }()
		out := plainraft.BecomesTrue(500*time.Millisecond, func() bool { return !leader.servers.Voters()[leaves.ID()] })
		if out && time.Since(start) < journal.FlushWait {
			t.Error("it was taken out before")
		}
		mustAppend(t, leaves.journal, topicChange(1), nil)
		if err := <-left; err != nil {
			t.Error(err)
		}
	})
}

// A replica can be removed without having reset itself, for example if it crashes during Leave. It reports that, and
// another Leave resets it, even if it still knew a leader when Leave began.
func TestLeaveAfterRemoval(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader, out := c.leader(), c.follower()
		// Keep the leader from adding it again at once.
		leader.leader.Leaving.Store(out.ID(), out.data.Identity().Incarnation)
		if err := leader.raft.RemoveServer(raft.ServerID(out.ID()), 0, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "it knows", func() error {
			if ok, reason := out.Ready(); ok || !strings.Contains(reason, "was removed") {
				return fmt.Errorf("ready %v: %s", ok, reason)
			}
			return nil
		})
		if s := out.Status(t.Context()); !strings.Contains(s.WaitingFor, "lookupctl leave") {
			t.Errorf("it waits for %q", s.WaitingFor)
		}
		i, id := c.index(out), out.ID()
		if err := out.Leave(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		if blank := c.reopen(i); blank.ID() == id || !blank.membership.HasLeft() {
			t.Error("it is not blank")
		}

		// A replica that stops and restarts without leaving is added again.
		back := c.leader()
		other := c.follower()
		back.leader.Leaving.Store(other.ID(), other.data.Identity().Incarnation)
		if err := back.raft.RemoveServer(raft.ServerID(other.ID()), 0, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		j := c.index(other)
		c.stop(j)
		c.awaitRole(c.start(j).ID(), "voter")
	})
}

// Stored addresses must not lead a replica back into the cluster that it has left.
func TestLeavingForgetsPeers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		r := c.follower()
		if err := r.membership.RestartBlank(nil); err != nil {
			t.Fatal(err)
		}
		r.membership.RememberPeers()
		if me := r.data.Identity(); !r.membership.HasLeft() || len(me.Peers) > 0 {
			t.Errorf("left %v, peers %v", r.membership.HasLeft(), me.Peers)
		}
		if err := r.Change(t.Context(), fsm.CreateTopic("topic")); !errors.Is(err, api.ErrNoLeader) {
			t.Errorf("a change that it may not live to apply: %v", err)
		}
		if _, err := r.OpenSession(nsqd(1), func() {}); !errors.Is(err, api.ErrLeft) {
			t.Errorf("a new session: %v, want ErrLeft", err)
		}
	})
}

// A replica that is told to join while it is about to bootstrap ends up in only one cluster.
func TestJoinDuringBootstrap(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 1, nil)
		c.replicas = append(c.replicas, nil)
		c.alter = func(_ int, cfg *Config) { cfg.BootstrapExpect, cfg.Gossip.Join = 1, nil }
		second := c.start(1)
		if _, err := second.Join(t.Context(), c.replicas[0].gossip.Address); err != nil {
			t.Fatal(err)
		}
		if second.data.Cluster() != "" && second.data.Cluster() != c.replicas[0].data.Cluster() {
			second = c.reopen(1)
		}
		c.awaitRole(second.ID(), "voter")
		waitReady(t, second)
	})
}
