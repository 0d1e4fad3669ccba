package cluster_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform/pause"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
)

// connected is an nsqd's session at a replica.
type connected struct{ *local.Session }

// connect opens a session of the n-th nsqd at a replica, and registers the topic "topic".
func connect(t testing.TB, r *cluster.Replica, n int) connected {
	t.Helper()
	var s connected
	eventually.True(t, eventually.Soon, "the replica accepts nsqds", func() (err error) {
		s.Session, err = r.OpenSession(cluster.Nsqd(n), func() {})
		return err
	})
	cluster.MustRegister(t, s.Session, "topic", "channel")
	return s
}

// watchListed checks that the ready replicas list the nsqds at all times, until the returned function is called.
func watchListed(t testing.TB, replicas func() []*cluster.Replica, nsqds ...int) (end func()) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			for _, r := range replicas() {
				state := r.Registry().State()
				for _, n := range nsqds {
					if r.Journal().Applied.Load() > 0 && !cluster.Lists(state, "topic", n) {
						t.Errorf("nsqd %d is missing at %s, index %d", n, r.Name(), state.Index())
						return
					}
				}
			}
			await.Sleep(ctx, 2*time.Millisecond)
		}
	})
	return func() {
		stop()
		watching.Wait()
	}
}

func (w *world) checkCounts(sessions, orphans int) {
	w.T.Helper()
	w.checkSameState()
	if got := w.running()[0].Registry().State().Counts(); got.Sessions != sessions || got.Orphans != orphans {
		w.T.Errorf("%d sessions and %d orphans, want %d and %d", got.Sessions, got.Orphans, sessions, orphans)
	}
}

// The sessions of a lost replica are orphans. If their connections close afterwards, they stay listed for the grace
// period.
func TestDisconnectFromALostReplica(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		r := w.follower()
		s := connect(t, r, 1)
		s.Ping()
		time.Sleep(2 * time.Second) // The replica learns that the nsqd has no other.
		w.checkSameState()
		all := w.running()
		defer watchListed(t, func() []*cluster.Replica { return all }, 1)()
		r.Journal().SetLost(true) // The replica has just learned that it was declared lost.
		s.Close()
		w.checkCounts(0, 1)
	})
}

// One voter has lost power and another is in a crash loop, so that no term lasts for two failed heartbeats.
func TestReplicaIsLostDespiteShortTerms(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		w.checkSameState()
		survivor := w.leader()
		followers := w.others(survivor)
		dead, looping := followers[0], w.daemon(followers[1])
		w.refuseDials(followers[1], survivor) // Only the survivor can win an election.
		w.daemon(dead).PowerCut()
		for range 10 {
			looping.Kill()
			time.Sleep(500 * time.Millisecond)
			w.Must(looping.Start())
			w.leader()
			time.Sleep(time.Second)
		}
		if known, _ := survivor.Registry().State().Replica(dead.ID()); !known.Lost {
			t.Error("the dead replica has not been declared lost")
		}
	})
}

// A leader that was suspended must not declare a replica lost because of earlier failed heartbeats, since responses may
// have arrived in the meantime.
func TestNoReplicaIsLostAcrossAPause(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		var paused atomic.Bool
		paused.Store(true)
		daemons := w.addCluster(3)
		for _, d := range daemons {
			var suspended atomic.Int64 // While paused is set, the machine is suspended before each reading.
			d.AlterHost = func(h *host.Host) {
				h.BootClock = func() time.Duration {
					if paused.Load() {
						suspended.Add(int64(2 * pause.Limit))
					}
					return w.Elapsed() + time.Duration(suspended.Load())
				}
			}
		}
		w.form(daemons)
		w.checkSameState()
		gone := w.follower()
		w.stop(gone)
		isLost := func() bool {
			known, _ := w.leader().Registry().State().Replica(gone.ID())
			return known.Lost
		}
		if plainraft.BecomesTrue(6*gone.Config().RaftTimeout, isLost) {
			t.Error("it is lost")
		}
		paused.Store(false)
		eventually.True(t, eventually.Soon, "the replica is lost", func() error {
			if !isLost() {
				return errors.New("not yet")
			}
			return nil
		})
	})
}
