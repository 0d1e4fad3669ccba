package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
	"github.com/raftlookupd/raftlookupd/internal/testkit/pace"
	"github.com/raftlookupd/raftlookupd/internal/testkit/parallel"
)

// testCluster is a number of replicas in one process. The test can cut the network between them.
type testCluster struct {
	t        testing.TB
	dir      string
	replicas []*Replica // nil while stopped
	net      *testNet
	alter    func(i int, cfg *Config)
	log      *output.Text // of every replica; shown when the test fails
}

// clusterTimeout returns the Raft timeout of clusters. With a shorter one, a busy machine would cause elections.
func clusterTimeout() time.Duration { return pace.Of(500 * time.Millisecond) }

// longTimeouts makes elections unlikely, even on a busy machine.
func longTimeouts(_ int, cfg *Config) { cfg.RaftTimeout = pace.Of(2 * time.Second) }

// testNet holds the pairs of ids between which the network is cut.
type testNet struct {
	mu   sync.Mutex
	cuts map[[2]string]bool
}

func (n *testNet) cut(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cuts[[2]string{from, to}]
}

func newTestCluster(t testing.TB, n int, alter func(i int, cfg *Config)) *testCluster {
	t.Helper()
	c := newUnformedCluster(t, n, alter)
	c.ready()
	for _, r := range c.replicas {
		awaitKeys(t, r)
	}
	return c
}

// newUnformedCluster starts the replicas, and does not wait until they have formed a cluster. The test runs in parallel
// from then on.
func newUnformedCluster(t testing.TB, n int, alter func(i int, cfg *Config)) *testCluster {
	t.Helper()
	parallel.Test(t)
	c := &testCluster{
		t:        t,
		dir:      t.TempDir(),
		replicas: make([]*Replica, n),
		alter:    alter,
		net:      &testNet{cuts: make(map[[2]string]bool)},
		log:      &output.Text{},
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the replicas said:\n" + c.log.String())
		}
	})
	for i := range n {
		c.start(i)
	}
	return c
}

// start starts the i-th replica on its data path. It gets new ports, and joins the running replicas.
func (c *testCluster) start(i int) *Replica {
	c.t.Helper()
	cfg := testConfig(filepath.Join(c.dir, fmt.Sprint(i)))
	cfg.Name = fmt.Sprintf("r%d", i)
	cfg.RaftTimeout = clusterTimeout()
	cfg.Logger = c.log.Logger().With("replica", cfg.Name)
	cfg.BootstrapExpect = len(c.replicas)
	for _, r := range c.replicas {
		if r != nil {
			cfg.Gossip.Join = append(cfg.Gossip.Join, r.gossip.Address)
		}
	}
	var me *Replica
	var mu sync.Mutex
	cfg.Without.Replicas = func(id string) bool {
		mu.Lock()
		defer mu.Unlock()
		return me != nil && c.net.cut(me.data.ID, id)
	}
	if c.alter != nil {
		c.alter(i, &cfg)
	}
	r := reopen(c.t, cfg)
	mu.Lock()
	me = r
	mu.Unlock()
	c.t.Cleanup(func() { _ = r.Close() })
	c.replicas[i] = r
	return r
}

func (c *testCluster) stop(i int) {
	c.t.Helper()
	mustClose(c.t, c.replicas[i])
	c.replicas[i] = nil
}

// ready waits until all running replicas are ready.
func (c *testCluster) ready() {
	c.t.Helper()
	for _, r := range c.running() {
		waitReady(c.t, r)
	}
}

func (c *testCluster) running() []*Replica {
	var all []*Replica
	for _, r := range c.replicas {
		if r != nil {
			all = append(all, r)
		}
	}
	return all
}

// leader waits until one of the given replicas is the leader, and returns it. Without arguments it waits for any.
func (c *testCluster) leader(among ...*Replica) *Replica {
	c.t.Helper()
	if len(among) == 0 {
		among = c.running()
	}
	var found *Replica
	eventually.True(c.t, eventually.Soon, "a leader", func() error {
		for _, r := range among {
			if r.leadership.Term().Own && r.raft.VerifyLeader().Error() == nil {
				found = r
				return nil
			}
		}
		return errors.New("no replica leads")
	})
	return found
}

// follower returns a replica that is not the leader.
func (c *testCluster) follower() *Replica {
	c.t.Helper()
	leader := c.leader()
	for _, r := range c.running() {
		if r != leader {
			return r
		}
	}
	c.t.Fatal("no follower")
	return nil
}

// cutOff cuts the connections from the other replicas to r, and with both also those from r to them.
func (c *testCluster) cutOff(r *Replica, both bool) {
	c.net.mu.Lock()
	for _, o := range c.running() {
		c.net.cuts[[2]string{o.data.ID, r.data.ID}] = o != r
		c.net.cuts[[2]string{r.data.ID, o.data.ID}] = o != r && both
	}
	c.net.mu.Unlock()
	for _, o := range c.running() {
		o.port.CloseConns()
	}
}

func (c *testCluster) heal() {
	c.net.mu.Lock()
	clear(c.net.cuts)
	c.net.mu.Unlock()
}

// checkSameState waits until all running replicas have applied the same entries, and compares all their answers.
func (c *testCluster) checkSameState() {
	c.t.Helper()
	all := c.running()
	eventually.True(c.t, 2*eventually.Soon, "all replicas agree", func() error {
		for _, r := range all {
			if n := r.journal.Length(); n > 0 {
				return fmt.Errorf("%s has %d changes pending", r.Name(), n)
			}
			if got, want := r.registry.State(), all[0].registry.State(); got.Index() != want.Index() ||
				got.Fingerprint() != want.Fingerprint() {
				return fmt.Errorf("%s is at %d %s, %s at %d %s", r.Name(), got.Index(), got.Fingerprint(),
					all[0].Name(), want.Index(), want.Fingerprint())
			}
		}
		return nil
	})
	for _, r := range all[1:] {
		if got, want := listings(r.registry.State()), listings(all[0].registry.State()); got != want {
			c.t.Errorf("%s lists\n%s, want\n%s", r.Name(), got, want)
		}
	}
}
