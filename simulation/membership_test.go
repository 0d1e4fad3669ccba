package simulation_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// A replica with -join bootstraps no cluster before that address has responded, even if it expects only itself.
func TestJoinTakesPrecedenceOverBootstrap(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(1)
		second := w.AddReplica("r2", "-join=r1", "-bootstrap-expect=1")
		w.Must(second.Start())
		w.Await("the second replica is ready", second.Ready)
		if a, b := statusOf(w, c[0]).ClusterID, statusOf(w, second).ClusterID; a != b {
			w.Errorf("the replicas are in clusters %s and %s", a, b)
		}
	})
}

// A leader that is stopped transfers leadership first, so the cluster needs no election timeout and loses no
// acknowledged change.
func TestStoppedLeaderHandsOver(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		old := c.AwaitLeader()
		term := statusOf(w, old).Term
		connectNsqd(w, "n1", old, "REGISTER orders")
		w.Must(old.Stop())
		next, err := c.Leader()
		w.Must(err)
		if got := statusOf(w, next).Term; got != term+1 {
			w.Errorf("the term is %d, want %d", got, term+1)
		}
		w.Await("the replicas agree", c.Agree)
		w.Must(lists(c, "orders", "n1")())
	})
}

func TestAtMostOneOfTwoCopiesKeepsRunning(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		w.Must(c[1].Stop())
		image := c[1].CopyData()
		copies := simulation.Cluster{w.AddReplica("copy1", c[1].Flags...), w.AddReplica("copy2", c[1].Flags...)}
		for _, r := range copies {
			r.RestoreData(image)
		}
		for _, r := range copies {
			w.Must(r.Start())
		}
		w.Await("a copy exits", func() error {
			if len(copies.Running()) == 2 {
				return errors.New("both are running")
			}
			return nil
		})
		w.Must(c.AwaitLeader().Post("/topic/create?topic=afterwards"))
	})
}

// Raft's errors about an unreachable replica give its name instead of its ID.
func TestRaftLogsReplicaNames(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leader := c.AwaitLeader()
		gone := c.Without(leader)[0]
		id := statusOf(w, gone).ID
		w.Must(gone.Stop())
		time.Sleep(10 * time.Second)
		named := false
		for line := range strings.Lines(leader.Log()) {
			if !strings.Contains(line, "component=raft") || !strings.Contains(line, "failed to ") {
				continue
			}
			named = named || strings.Contains(line, "="+gone.Name())
			if strings.Contains(line, id) {
				w.Errorf("a line has the ID: %s", line)
			}
		}
		if !named {
			w.Errorf("no line names %s", gone)
		}
	})
}

// A replica that is diagnosing a silent address still shuts down cleanly.
func TestStopDuringJoin(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		r := w.AddReplica("r1", "-bootstrap-expect=0")
		w.Must(r.Start())
		w.AddMachine("silent").PowerOff()
		w.Go(func(context.Context) { _ = r.Post("/cluster/join?address=silent") })
		time.Sleep(100 * time.Millisecond)
		w.Must(r.Stop())
	})
}
