package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// Leave first commits the changes that were answered OK.
func TestLeaveWaitsForWhatWasSaidOKTo(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 2, nil)
		leader, leaves := c.leader(), c.follower()
		awaitApplied(t, leaves)
		leaves.journal.Ack(leaves.journal.Applied.Load() + 1) // of a change that comes later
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

// A replica may be removed without noticing it, as when it crashes during Leave. It reports that, and another Leave
// makes it blank.
func TestLeaveOfOneThatIsOut(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader, out := c.leader(), c.follower()
		// so that the leader does not add it again at once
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

// The stored addresses of the others do not bring a replica back into the cluster that it has left.
func TestPeersAreForgottenByLeaving(t *testing.T) {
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
	})
}
