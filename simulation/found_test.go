package simulation_test

import (
	"errors"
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
