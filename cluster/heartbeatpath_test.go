package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// A leader keeps its lease while both followers write entries for longer than -raft-timeout.
func TestHeartbeatsDuringSlowWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader := c.replicas[c.choose("leader")]
		term := leader.raft.CurrentTerm()

		changed := make(chan error, 1)
		for i, r := range c.replicas {
			if r != leader {
				c.disks[i].hang()
			}
		}
		go func() { changed <- leader.Change(t.Context(), fsm.CreateTopic("slow")) }()
		const answered = 2500 * time.Millisecond // of the 3 s for which heartbeats are answered during one write
		if plainraft.BecomesTrue(answered, func() bool {
			return leader.raft.CurrentTerm() != term || leader.raft.State() != raft.Leader
		}) {
			t.Error("the leader is deposed while its followers write")
		}
		for _, disk := range c.disks {
			if disk.faults() == 0 && disk != c.disks[c.index(leader)] {
				t.Error("a follower has not written anything")
			}
			disk.repair()
		}
		if err := <-changed; err != nil {
			t.Error(err)
		}
	})
}
