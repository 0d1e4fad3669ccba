package simulation_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/simnet"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// A replica with a full disk could not record that it has left, so it stays a member.
func TestLeaveIsRejectedOnAFullDisk(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leader := c.AwaitLeader()
		full := c.Without(leader)[0]
		full.Disk.Fail(syscall.ENOSPC)
		w.Must(leader.Post("/topic/create?topic=orders"))
		w.Await("the disk is known to be full", func() error {
			if full.Ready() == nil {
				return errors.New("the replica is ready")
			}
			return nil
		})
		err := full.Post("/cluster/leave")
		if rejection, ok := errors.AsType[*api.Error](err); !ok || rejection.Message != api.ErrDiskFull.Message {
			w.Errorf("got %v, want DISK_FULL", err)
		}
		full.Disk.Repair()
		w.Await("the cluster recovers", c.Healthy)
	})
}

// A replica without a log does not know the cluster's format, so it must not ask for an upgrade.
func TestDrainWithoutAClusterIsUnavailable(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		r := w.AddReplica("r1", "-join=r2")
		w.Must(r.Start())
		err := r.Post("/producer/drain?node=n1:4151")
		if rejection, ok := errors.AsType[*api.Error](err); !ok || rejection.Message != api.ErrNoLeader.Message {
			w.Errorf("got %v, want NO_LEADER", err)
		}
	})
}

// A replica must not advertise the address that its name had before it moved.
func TestMoveDuringADNSOutage(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		time.Sleep(10 * time.Second) // The replicas save each other's addresses.
		moved := c[0]
		w.Must(moved.Stop())
		moved.Move()
		moved.Machine.SetDNS(simnet.DNSFailing)
		w.Must(moved.Start())
		w.Await("the cluster recovers", c.Healthy)
		if got, want := statusOf(w, moved).Addresses.Gossip, moved.Machine.Addr().String()+":4163"; got != want {
			w.Errorf("the replica advertises %s, want %s", got, want)
		}
	})
}

// A voter that has gone silent no longer counts toward the fault tolerance, even before it is reported as down.
func TestToleranceDropsAsSoonAsAProbeFails(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leader := c.AwaitLeader()
		_, err := leader.Get("/readyz?tolerate=1")
		w.Must(err)
		c.Without(leader)[0].PowerCut()
		if _, err := leader.Get("/readyz?tolerate=1"); err == nil {
			w.Errorf("the leader signals that a second voter may go")
		}
	})
}

// A founder whose votes file is corrupt has not voted yet, so it can still bootstrap.
func TestFounderWithCorruptVotes(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.AddCluster("r", 2)
		for _, r := range c {
			w.Must(r.Start())
			r.Kill()
			w.Must(os.WriteFile(filepath.Join(r.DataPath(), "votes"), []byte("corrupt"), 0o600))
		}
		for _, r := range c {
			w.Must(r.Start())
		}
		w.Await("the cluster forms", c.Healthy)
	})
}

// When both of two voters leave at the same time, exactly one succeeds.
func TestTwoVotersLeaveTogether(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(2)
		leader := c.AwaitLeader()
		other := c.Without(leader)[0]
		w.Net.SetLink(leader.Machine, other.Machine, simnet.Link{Delay: 20 * time.Millisecond})
		results := make(chan error, 2)
		for i, r := range []*simulation.Replica{leader, other} {
			w.Go(func(context.Context) {
				time.Sleep(time.Duration(i) * 150 * time.Millisecond)
				results <- r.Post("/cluster/leave")
			})
		}
		if first, second := <-results, <-results; (first == nil) == (second == nil) {
			w.Errorf("got the results %v and %v, want exactly one replica to leave", first, second)
		}
	})
}

// Storing a vote takes longer than a request may, so the candidate must ask again.
func TestElectionWhenVotesOutlastTheRequestTimeout(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		old := c.AwaitLeader()
		for _, r := range c {
			r.Disk.Slow(1200 * time.Millisecond)
		}
		old.PowerCut()
		w.AwaitWithin(time.Minute, "a new leader commits", func() error {
			return c.Without(old)[0].Post("/topic/create?topic=orders")
		})
	})
}

// A replica that has received its own removal has not left until that is committed.
func TestLeaveWaitsForItsCommit(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		followers := c.Without(c.AwaitLeader())
		leaving, slow := followers[0], followers[1]
		time.Sleep(5 * time.Second)
		slow.Disk.Hang()
		if err := leaving.Post("/cluster/leave"); err == nil {
			w.Errorf("%s has left, although %s could not store the change", leaving, slow)
		}
		slow.Disk.Repair()
	})
}
