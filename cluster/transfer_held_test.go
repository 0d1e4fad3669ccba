package cluster

import (
	"context"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// A transfer of leadership to a replica that accepts no entries fails each time, and the leader goes on. The library
// would wait for the replication to that replica, and commit nothing meanwhile.
func TestTransferToAReplicaThatIsHeld(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader, to := c.leader(), c.follower()
		id := to.ID()
		c.starve(to)
		change(t, leader, fsm.CreateTopic("before")) // the other does not have it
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
