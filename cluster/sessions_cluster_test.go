package cluster_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// The facts that decide how a session ends reflect the replica's current state.
func TestSessionEndingFacts(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		var wasPaused atomic.Bool
		w.startCluster(3)
		r := w.follower()
		r.SetEndingsPaused(func(since time.Time) bool {
			return wasPaused.Load() && time.Since(since) >= local.RecentWindow(r.Config().RaftTimeout)
		})
		eventually.True(t, eventually.Soon, "a healthy follower", func() error {
			if f := r.EndFacts(); f != (local.EndFacts{}) {
				return fmt.Errorf("%+v", f)
			}
			return nil
		})
		r.SetDiverged()
		if r.EndFacts().Unready {
			t.Error("no load balancer was told that it is not ready")
		}
		if ok, _ := r.Ready(); ok || !r.EndFacts().Unready {
			t.Error("load balancers close its connections from now on")
		}
		wasPaused.Store(true)
		r.SetLeft(true)
		r.Journal().SetLost(true)
		if f := r.EndFacts(); !f.Leaving || !f.Lost || !f.Paused {
			t.Errorf("%+v", f)
		}
		r.SetLeft(false)
	})
}

func TestRemovedReplicaCountsAsLeaving(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		r := w.leader()
		if r.EndFacts().Leaving {
			t.Error("it is leaving from the beginning")
		}
		if err := r.Raft().RemoveServer(raft.ServerID(r.ID()), 0, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "it is out", func() error {
			if !r.Servers().Removed() {
				return errors.New("it is not")
			}
			return nil
		})
		if f := r.EndFacts(); !f.Leaving {
			t.Errorf("%+v", f)
		}
	})
}
