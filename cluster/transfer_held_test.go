package cluster

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// A transfer of leadership to a replica that accepts no entries fails each time, and the leader goes on. The library
// would wait for the replication to that replica, and commit nothing meanwhile.
func TestTransferToAReplicaThatIsHeld(t *testing.T) {
	var faulty atomic.Pointer[string]
	c := newTestCluster(t, 3, func(_ int, cfg *Config) {
		cfg.hooks.fault = func(to string, beat bool) error {
			if id := faulty.Load(); id != nil && *id == to && !beat {
				return errors.New("it does not take entries")
			}
			return nil
		}
	})
	leader, to := c.leader(), c.follower()
	id := to.ID()
	faulty.Store(&id)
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
}
