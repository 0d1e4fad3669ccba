package simulation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// A replica that lost its data, and whose -join addresses are all out of date, stays out of the
// cluster although its former peers keep calling it. The command that doctor offers brings it back.
func TestEmptyReplicaWithStaleJoinAddresses(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.AddCluster("r", 3)
		for _, r := range c {
			r.Flags = []string{"-bootstrap-expect=3"}
		}
		joinFlag := func() string {
			return fmt.Sprintf("-join=%s,%s,%s", c[0].Machine.Addr(), c[1].Machine.Addr(), c[2].Machine.Addr())
		}
		start := func(r *simulation.Replica, join string) {
			w.Must(r.Start(join, fmt.Sprint("-broadcast-address=", r.Machine.Addr())))
		}
		stale := joinFlag()
		for _, r := range c {
			start(r, stale)
		}
		w.Await("the cluster forms", c.Healthy)

		moved, emptied := c[:2], c[2]
		for _, r := range moved {
			r.Kill()
			r.Move()
		}
		for _, r := range moved {
			start(r, joinFlag())
		}
		w.Await("the cluster finds the moved replicas", c.Healthy)

		emptied.Kill()
		emptied.Wipe()
		start(emptied, stale)
		time.Sleep(90 * time.Second) // long enough to probe the silent addresses for a wrong port
		if out, _ := emptied.Lookupctl("doctor"); !strings.Contains(out, "join ADDRESS") {
			w.Fatalf("doctor does not suggest the join command:\n%s", out)
		}
		_, err := emptied.Lookupctl("join", moved[0].GossipAddress())
		w.Must(err)
		w.AwaitWithin(time.Minute, "the replica rejoins", c.Healthy)
	})
}
