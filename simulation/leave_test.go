package simulation_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// A replica that was removed but cannot record that it has left must not stay half removed. It
// rejoins, and can leave once its disk works.
func TestLeaveThatCannotBeRecorded(t *testing.T) {
	t.Parallel()
	for _, failure := range []error{syscall.ENOSPC, syscall.EIO} {
		simulation.Run(t, 1, func(w *simulation.World) {
			c := w.StartCluster(3)
			leaving := c.Without(c.AwaitLeader())[0]
			time.Sleep(10 * time.Second) // The replicas finish writing to their data paths.
			leaving.Disk.Fail(failure)
			err := leaving.Post("/cluster/leave")
			if _, permanent := api.AsPermanent(err); err == nil || permanent {
				w.Errorf("got %v, want a temporary error", err)
			}
			leaving.Disk.Repair()
			w.AwaitWithin(time.Minute, "the replica rejoins", func() error {
				if !leaving.Running() { // A daemon exits after repeated I/O errors.
					w.Must(leaving.Start())
				}
				return c.Healthy()
			})
			w.Must(leaving.Post("/cluster/leave"))
		})
	}
}

// A removal in the replica's own log proves nothing, because it may never be committed.
func TestRepeatedLeaveWaitsForItsCommit(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		followers := c.Without(c.AwaitLeader())
		leaving, slow := followers[0], followers[1]
		time.Sleep(5 * time.Second)
		slow.Disk.Hang()
		for range 2 {
			if err := leaving.Post("/cluster/leave"); err == nil {
				w.Errorf("%s has left, although %s could not store the change", leaving, slow)
			}
		}
		slow.Kill() // A daemon shuts down anyway if its disk hangs for this long.
		slow.Disk.Repair()
		w.Must(slow.Start())
		w.Await("the replica leaves", func() error { return leaving.Post("/cluster/leave") })
	})
}

// If only the last sync fails, the data path already says that the replica has left. The replica must
// not rejoin as if nothing had happened, because its next restart would then erase a voter.
func TestLeaveWhoseLastSyncFails(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leaving := c.Without(c.AwaitLeader())[0]
		time.Sleep(10 * time.Second) // The replicas finish writing to their data paths.
		leaving.Disk.Slow(20 * time.Millisecond)
		w.Go(func(ctx context.Context) {
			for await.Sleep(ctx, time.Millisecond) {
				if _, err := os.Stat(filepath.Join(leaving.DataPath(), "replica.json.tmp")); err == nil {
					leaving.Disk.Fail(syscall.EIO) // The sync of the file has already begun.
					time.Sleep(30 * time.Millisecond)
					leaving.Disk.Repair()
					return
				}
			}
		})
		w.Must(leaving.Post("/cluster/leave"))
	})
}

// A replica that is trying to leave without a leader still shuts down cleanly.
func TestStopDuringLeave(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leaving := c.Without(c.AwaitLeader())[0]
		for _, r := range c.Without(leaving) {
			r.Kill()
		}
		nsqd := w.StartNsqd(w.AddMachine("nsqd"), leaving.TCPAddress())
		nsqd.Create("orders", "") // Leave first waits for this change.
		time.Sleep(time.Second)
		w.Go(func(context.Context) { _ = leaving.Post("/cluster/leave") })
		time.Sleep(time.Millisecond)
		w.Must(leaving.Stop())
	})
}

// A replica that has left may respond over HTTP long before it has reopened its data path.
func TestJoinRightAfterLeave(t *testing.T) {
	t.Parallel()
	for _, sync := range []time.Duration{0, 50 * time.Millisecond, 200 * time.Millisecond, 400 * time.Millisecond} {
		t.Run(fmt.Sprint(sync), func(t *testing.T) {
			simulation.Run(t, 1, func(w *simulation.World) {
				c := w.StartCluster(3)
				leader := c.AwaitLeader()
				leaving := c.Without(leader)[0]
				time.Sleep(10 * time.Second) // The replicas finish writing to their data paths.
				leaving.Disk.Slow(sync)
				mustLookupctl(w, leaving, "leave")
				mustLookupctl(w, leaving, "join "+leader.Name())
			})
		})
	}
}
