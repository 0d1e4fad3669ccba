package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// benchCluster is three replicas on the real network and disk. Benchmarks measure real time, so they cannot
// use package simulation.
type benchCluster struct {
	b        *testing.B
	replicas []*Replica
}

func newBenchCluster(b *testing.B) *benchCluster {
	b.Helper()
	c := &benchCluster{b: b, replicas: make([]*Replica, 3)}
	for i := range c.replicas {
		c.start(i, b.TempDir())
	}
	c.settle()
	for _, r := range c.replicas {
		awaitKeys(b, r)
	}
	return c
}

// start opens the i-th replica on a data path. It joins the other replicas.
func (c *benchCluster) start(i int, dir string) {
	c.b.Helper()
	cfg := configAt(c.b, dir)
	cfg.Name = fmt.Sprint("r", i)
	cfg.BootstrapExpect = len(c.replicas)
	for j, r := range c.replicas {
		if j != i && r != nil {
			cfg.Gossip.Join = append(cfg.Gossip.Join, r.gossip.Address)
		}
	}
	c.replicas[i] = open(c.b, cfg)
}

func (c *benchCluster) leader() (leader *Replica) {
	c.b.Helper()
	eventually.True(c.b, eventually.Soon, "a leader", func() error {
		for _, leader = range c.replicas {
			if leader.terms.Term().Own && leader.raft.VerifyLeader().Error() == nil {
				return nil
			}
		}
		return errors.New("no replica leads")
	})
	return leader
}

func (c *benchCluster) follower() *Replica {
	c.b.Helper()
	return c.replicas[(slices.Index(c.replicas, c.leader())+1)%len(c.replicas)]
}

// settle waits until all replicas are ready, have no pending changes, and have the same registry.
func (c *benchCluster) settle() {
	c.b.Helper()
	for _, r := range c.replicas {
		waitReady(c.b, r)
		awaitApplied(c.b, r)
	}
	eventually.True(c.b, 2*eventually.Soon, "all replicas agree", func() error {
		want := c.replicas[0].registry.State()
		for _, r := range c.replicas[1:] {
			if got := r.registry.State(); got.Index() != want.Index() || got.Fingerprint() != want.Fingerprint() {
				return fmt.Errorf("%s differs at index %d", r.Name(), got.Index())
			}
		}
		return nil
	})
}
