package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/roster"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
)

// Gossip keeps listing a dead replica for some seconds after its removal. The leader must not add it again until it
// responds.
func TestRemovedDeadReplicaIsNotAddedAgain(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(4, keepDeadVoters)
		gone := w.follower()
		listed, _ := w.leader().Members().Get(gone.ID())
		if !listed.Alive {
			t.Fatal("gossip does not know it")
		}
		w.stop(gone)
		w.awaitDead(gone.ID())
		leading := w.leader()

		eventually.True(t, eventually.Soon, "it is removed", func() error {
			_, err := leading.Roster().Remove(t.Context(), gone.Name(), "")
			return err
		})
		leading.Members().Put(listed)
		stopping, stop := context.WithCancel(t.Context())
		stop()
		for name, ctx := range map[string]context.Context{"leader is stopping": stopping, "leader asks": t.Context()} {
			for _, contacted := range []bool{false, true} {
				if contacted {
					leading.Peers().RecordContact(gone.ID()) // An old connection is accepted late.
				}
				is := leading.Roster().ReconcileMember(ctx, listed)
				if _, in := leading.Servers().All()[gone.ID()]; in {
					t.Fatalf("%s, heard %v: it is taken in again: %+v", name, contacted, is)
				}
			}
		}
		if plainraft.BecomesTrue(4*roster.AdmissionPeriod, func() bool {
			_, in := leading.Servers().All()[gone.ID()]
			return in
		}) {
			t.Error("it was taken in again")
		}
		w.startAgain(gone)
		w.awaitVoter(gone.ID())
	})
}

func TestLeaveFlushesAcknowledgedChanges(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(2)
		leader, leaves := w.leader(), w.follower()
		cluster.AwaitApplied(t, leaves)
		leaves.Journal().Ack(leaves.Journal().Applied.Load() + 1) // The change is appended below.
		start, left := time.Now(), make(chan error, 1)
		go func() { left <- leaves.Leave(t.Context(), false) }()
		out := plainraft.BecomesTrue(500*time.Millisecond, func() bool {
			return !leader.Servers().Voters()[leaves.ID()]
		})
		if out && time.Since(start) < journal.FlushWait {
			t.Error("it was taken out before")
		}
		cluster.MustAppend(t, leaves.Journal(), cluster.TopicChange(1), nil)
		if err := <-left; err != nil {
			t.Error(err)
		}
	})
}

// A replica can be removed without having reset itself, for example if it crashes during Leave. It reports that, and
// another Leave resets it, even if it still knew a leader when Leave began.
func TestLeaveAfterRemoval(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		leader, out := w.leader(), w.follower()
		// Keep the leader from adding it again at once.
		leader.Roster().Leaving.Store(out.ID(), out.Data().Identity().Incarnation)
		if err := leader.Raft().RemoveServer(raft.ServerID(out.ID()), 0, eventually.Soon).Error(); err != nil {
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
		id := out.ID()
		if err := out.Leave(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		if blank := w.awaitOpened(w.daemon(out), out); blank.ID() == id || !blank.Membership().HasLeft() {
			t.Error("it is not blank")
		}

		// A replica that stops and restarts without leaving is added again.
		back := w.leader()
		other := w.others(back, w.daemon(out).Opened())[0]
		back.Roster().Leaving.Store(other.ID(), other.Data().Identity().Incarnation)
		if err := back.Raft().RemoveServer(raft.ServerID(other.ID()), 0, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		w.stop(other)
		w.awaitVoter(w.startAgain(other).ID())
	})
}

// Stored addresses must not lead a replica back into the cluster that it has left.
func TestLeavingForgetsPeers(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		// A daemon would close the replica as soon as it asks for a restart, so the test opens it.
		w.startCluster(2)
		cfg := cluster.ConfigAt(t, t.TempDir())
		cfg.Name, cfg.BootstrapExpect, cfg.Gossip.Join = "r3", 0, []string{w.leader().Gossip().Address}
		r := cluster.OpenReady(t, cfg)
		defer cluster.MustClose(t, r)
		w.awaitVoter(r.ID())
		if err := r.Membership().RestartBlank(nil); err != nil {
			t.Fatal(err)
		}
		r.Membership().RememberPeers()
		if me := r.Data().Identity(); !r.Membership().HasLeft() || len(me.Peers) > 0 {
			t.Errorf("left %v, peers %v", r.Membership().HasLeft(), me.Peers)
		}
		if err := r.Change(t.Context(), fsm.CreateTopic("topic")); !errors.Is(err, api.ErrNoLeader) {
			t.Errorf("a change that it may not live to apply: %v", err)
		}
		if _, err := r.OpenSession(cluster.Nsqd(1), func() {}); !errors.Is(err, api.ErrLeft) {
			t.Errorf("a new session: %v, want ErrLeft", err)
		}
	})
}

// A replica that is told to join while it is about to bootstrap ends up in only one cluster.
func TestJoinDuringBootstrap(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		first := w.startCluster(1)[0]
		joining := w.AddReplica("r2", "-bootstrap-expect=1")
		second := w.start(joining)
		if _, err := second.Join(t.Context(), first.Gossip().Address, ""); err != nil {
			t.Fatal(err)
		}
		if second.Data().Cluster() != "" && second.Data().Cluster() != first.Data().Cluster() {
			second = w.awaitOpened(joining, second)
		}
		w.awaitVoter(second.ID())
		cluster.WaitReady(t, second)
	})
}
