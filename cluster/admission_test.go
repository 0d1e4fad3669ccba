package cluster

import (
	"context"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// Gossip lists a replica for some seconds after it was killed and removed. The leader does not add it again until it
// answers.
func TestKilledAndRemovedStaysOut(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 4, keepDeadVoters)
		gone := c.follower()
		listed, _ := c.leader().members.Get(gone.ID())
		if !listed.Alive {
			t.Fatal("gossip does not know it")
		}
		at := c.index(gone)
		c.stop(at)
		c.awaitDead(gone.ID())
		leading := c.leader()

		eventually.True(t, eventually.Soon, "it is removed", func() error {
			_, err := leading.leader.Remove(t.Context(), gone.Name(), "")
			return err
		})
		leading.members.Put(listed)
		stopping, stop := context.WithCancel(t.Context())
		stop()
		for name, ctx := range map[string]context.Context{"leader is stopping": stopping, "leader asks": t.Context()} {
			for _, heard := range []bool{false, true} {
				if heard {
					leading.peers.Heard(gone.ID()) // a connection of before, accepted late
				}
				is := leading.leader.ReconcileMember(ctx, listed)
				if _, in := leading.servers.All()[gone.ID()]; in {
					t.Fatalf("%s, heard %v: it is taken in again: %+v", name, heard, is)
				}
			}
		}
		if plainraft.BecomesTrue(4*duties.AdmissionPeriod, func() bool {
			_, in := leading.servers.All()[gone.ID()]
			return in
		}) {
			t.Error("it was taken in again")
		}
		c.start(at)
		c.awaitRole(gone.ID(), "voter")
	})
}
