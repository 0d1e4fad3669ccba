package cluster

import (
	"errors"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// deafTo returns a function that makes gossip ignore all messages from then on, also at replicas that start later.
func (c *testCluster) deafTo() (set func()) {
	deaf := make(chan struct{})
	before := c.alter
	c.alter = func(i int, cfg *Config) {
		if before != nil {
			before(i, cfg)
		}
		cfg.hooks.deaf = func() bool {
			select {
			case <-deaf:
				return true
			default:
				return false
			}
		}
	}
	return func() { close(deaf) }
}

// All replicas move to other addresses, one after another, without gossip. They find each other, because a replica that
// has moved greets the others, which store its address.
func TestAllMoveWithoutGossip(t *testing.T) {
	c := newTestCluster(t, 0, nil)
	c.replicas = make([]*Replica, 3)
	deafen := c.deafTo()
	for i := range c.replicas {
		c.start(i)
	}
	c.ready()
	c.checkSameState()
	for i, r := range c.replicas {
		for j, o := range c.replicas {
			if i != j {
				c.awaitKnownStart(o, r)
			}
		}
	}
	deafen()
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
}

// One replica is cut off while another restarts at a new address. Then the third one stops. The first two commit
// changes, though gossip has told neither of the other.
func TestMajorityThatGossipDoesNotKnow(t *testing.T) {
	c := newTestCluster(t, 0, nil)
	c.replicas = make([]*Replica, 3)
	deafen := c.deafTo()
	for i := range c.replicas {
		c.start(i)
	}
	c.ready()
	c.checkSameState()
	c.awaitKnownStart(c.replicas[0], c.replicas[2])
	c.awaitKnownStart(c.replicas[2], c.replicas[0])
	deafen()
	c.cutOff(c.replicas[0], true)
	c.stop(2)
	c.start(2)
	c.cutOff(c.replicas[0], true)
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
}
