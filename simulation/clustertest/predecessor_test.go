package clustertest

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// successorOf installs a second daemon with the same machine, command line and data path.
func (w *world) successorOf(r replica, flags ...string) replica {
	return w.Install(r.Machine, slices.Concat(r.Flags, []string{"-data-path=" + r.DataPath()}, flags)...)
}

// A script signals a replica and starts the new process at once. A leader that has just been cut off takes longest
// to stop, because it tries to commit its changes and to hand over.
func TestRestartNeedNotWaitForTheOldProcess(t *testing.T) {
	for _, cutOff := range []bool{false, true} {
		t.Run(fmt.Sprint("cut off: ", cutOff), func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.StartCluster(3)
				old := c.AwaitLeader()
				nsqd := w.connect(old, 1)
				if cutOff {
					w.Partition(old)
				}
				w.send(nsqd, "REGISTER orders")
				next := w.successorOf(old)
				w.Must(next.Start())
				w.Must(old.Stop())
				w.Heal()
				w.Await("the new process is a member", append(c.Without(old), next).Healthy)
			})
		})
	}
}

func TestSecondProcessLeavesTheFirstAlone(t *testing.T) {
	otherPorts := []string{"-tcp-address=:5160", "-http-address=:5161"}
	simulate(t, func(w *world) {
		first := w.startOne()
		second := w.successorOf(first, otherPorts...)
		w.Must(second.Start())
		w.checkFailedExit(second, "in use by another process")

		w.Must(second.Start())
		time.Sleep(time.Second)
		signaled := time.Now()
		if err := second.Stop(); err != nil || time.Since(signaled) > 0 {
			w.Errorf("a signal ended the wait after %s, with the error %v", time.Since(signaled), err)
		}
		w.Must(simulation.Cluster{first}.Healthy())
	})
}

// The previous process may be an nsqlookupd, which has no data path.
func TestStartWaitsForTheClientPorts(t *testing.T) {
	for _, port := range []string{":4160", ":4161"} {
		t.Run(port, func(t *testing.T) {
			simulate(t, func(w *world) {
				r := w.AddReplica("r1")
				previous := r.Machine.NewProcess()
				_, err := previous.Listen("tcp", port)
				w.Must(err)
				w.Must(r.Start())
				w.Must(r.Stop())

				w.Go(func(context.Context) {
					time.Sleep(500 * time.Millisecond)
					previous.Kill()
				})
				w.Must(r.Start())
				w.Await("the replica is ready", r.Ready)
			})
		})
	}
}
