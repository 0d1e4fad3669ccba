package cluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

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

// The library's transfer would wait until the voter has the pending entry.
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
