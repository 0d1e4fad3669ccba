package cluster

import (
	"errors"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/simnet"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// blockGossip drops all gossip from now on, including that of replicas that start later.
func (c *testCluster) blockGossip() {
	worldOf(c.t).SetNormal(simnet.Link{BlockedPorts: []uint16{gossipPortNumber}})
}

// All replicas move to other addresses, one after another, without gossip. They find each other, because a replica that
// has moved greets the others, which store its address.
func TestAllMoveWithoutGossip(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		for i, r := range c.replicas {
			for j, o := range c.replicas {
				if i != j {
					c.awaitKnownStart(o, r)
				}
			}
		}
		c.blockGossip()
		for round := range 2 {
			for i := range c.replicas {
				c.stop(i)
				c.start(i)
				c.ready()
				change(t, c.replicas[i], fsm.CreateTopic("moved-"+string(rune('a'+3*round+i))))
			}
		}
		c.checkSameState()
		for _, m := range c.leader().Status(t.Context()).Members {
			if m.Name == "" || m.Version == "" || m.Addresses.Cluster == "" || m.Addresses.Gossip == "" {
				t.Errorf("gossip does not see it, and status does not tell: %+v", m)
			}
		}
	})
}

// One replica is cut off while another restarts at a new address. Then the third one stops. The first two commit
// changes, though gossip has told neither of the other.
func TestMajorityThatGossipDoesNotKnow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		c.checkSameState()
		c.awaitKnownStart(c.replicas[0], c.replicas[2])
		c.awaitKnownStart(c.replicas[2], c.replicas[0])
		c.blockGossip()
		c.cutOff(c.replicas[0])
		c.stop(2)
		c.start(2)
		waitReady(t, c.replicas[2])
		c.heal()
		c.stop(1)
		change(t, c.leader(), fsm.CreateTopic("afterwards"))
		eventually.True(t, eventually.Soon, "both have it", func() error {
			for _, r := range c.running() {
				if _, ok := r.registry.State().Lookup("afterwards"); !ok {
					return errors.New("not yet")
				}
			}
			return nil
		})
	})
}
