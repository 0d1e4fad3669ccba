package cluster

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// A held call ends when its replica is removed, and when the leader closes.
func TestHeldCallEnds(t *testing.T) {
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

// Connections that were closed while the library still has them in its pool do not make the next calls fail.
func TestCallsAfterConnectionsWereDropped(t *testing.T) {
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
