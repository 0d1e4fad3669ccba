package simulation_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// failMembershipChange makes the leader's disk fail just when it writes the removal of a dead reader.
func failMembershipChange(w *simulation.World, fault error) (c simulation.Cluster, leader *simulation.Replica) {
	c = w.StartCluster(3)
	reader := w.AddReplica("r4", "-join=r1", "-reader")
	w.Must(reader.Start())
	w.Await("the reader catches up", reader.Ready)
	reader.Kill()
	time.Sleep(10 * time.Second) // The leader declares the reader lost, and then has nothing to write.
	leader = c.AwaitLeader()
	leader.Disk.Fail(fault)
	ctx, cancel := context.WithTimeout(w.Context(), 20*time.Millisecond)
	defer cancel()
	// Give up before the replica can repeat the request.
	if _, err := leader.Do(ctx, http.MethodPost, "/cluster/remove?name=r4", nil); err == nil {
		w.Fatalf("the removal succeeded although the disk fails")
	}
	return c, leader
}

// awaitSameServers waits until all replicas have the same Raft configuration.
func awaitSameServers(w *simulation.World, c simulation.Cluster) {
	w.Await("the replicas agree on the configuration", func() error {
		first, _ := c[0].Inspect()
		for _, r := range c[1:] {
			if state, _ := r.Inspect(); !maps.Equal(state.Servers, first.Servers) {
				return fmt.Errorf("%s has %v, but %s has %v", c[0], first.Servers, r, state.Servers)
			}
		}
		return nil
	})
}

// A leader must not keep using a configuration that it has failed to write to its log.
func TestDiskErrorDuringAMembershipChange(t *testing.T) {
	t.Parallel()
	for _, fault := range []error{syscall.EIO, syscall.ENOSPC} {
		simulation.Run(t, 1, func(w *simulation.World) {
			c, leader := failMembershipChange(w, fault)
			leader.Disk.Repair()
			time.Sleep(5 * time.Second)
			if !leader.Running() {
				w.Must(leader.Start())
			}
			awaitSameServers(w, c)
		})
	}
}
