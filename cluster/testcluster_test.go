package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
)

// testCluster is a number of replicas in one process. The test can cut the network between them.
type testCluster struct {
	t   testing.TB
	dir string
	// replicas has a nil entry for each stopped replica.
	replicas []*Replica
	// disks holds the disk that each replica was last started with.
	disks map[int]*logDisk
	// drops is the filter that the drop method has installed.
	drops atomic.Pointer[func(message) bool]
	alter func(i int, cfg *Config)
	// log holds the output of every replica. It is shown when the test fails.
	log *output.Text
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

// newUnformedCluster starts the replicas, and does not wait until they have formed a cluster.
func newUnformedCluster(t testing.TB, n int, alter func(i int, cfg *Config)) *testCluster {
	t.Helper()
	c := &testCluster{
		t:        t,
		dir:      t.TempDir(),
		replicas: make([]*Replica, n),
		alter:    alter,
		disks:    make(map[int]*logDisk),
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

// config returns the configuration of the i-th replica, on a new machine. It joins the running replicas.
func (c *testCluster) config(i int, dir string) Config {
	c.t.Helper()
	cfg := configAt(c.t, dir)
	cfg.Name = fmt.Sprintf("r%d", i)
	cfg.Logger = c.log.Logger().With("replica", cfg.Name)
	cfg.BootstrapExpect = len(c.replicas)
	for _, r := range c.running() {
		cfg.Gossip.Join = append(cfg.Gossip.Join, r.gossip.Address)
	}
	return cfg
}

func (c *testCluster) dataPath(i int) string { return filepath.Join(c.dir, fmt.Sprint(i)) }

// start starts the i-th replica on its data path. Every start has a new address and a healthy disk.
func (c *testCluster) start(i int) *Replica {
	c.t.Helper()
	cfg := c.config(i, c.dataPath(i))
	c.disks[i] = withDisk(c.t, &cfg)
	if c.alter != nil {
		c.alter(i, &cfg)
	}
	if cfg.Listener == nil {
		cfg.Listener = listenForReplicas(c.t, cfg)
	}
	c.tap(&cfg)
	c.replicas[i] = open(c.t, cfg)
	return c.replicas[i]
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

// choose returns the index of the leader, or of a follower.
func (c *testCluster) choose(role string) int {
	c.t.Helper()
	if role == "leader" {
		return c.index(c.leader())
	}
	return c.index(c.follower())
}

// others returns all replicas but the i-th.
func (c *testCluster) others(i int) []*Replica {
	return slices.Delete(slices.Clone(c.replicas), i, i+1)
}

// keepDeadVoters stops the leader from removing a dead voter as soon as the cluster can spare it.
func keepDeadVoters(_ int, cfg *Config) { cfg.DeadAfter = time.Hour }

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

func (c *testCluster) role(id string) string { return string(c.leader().directory.Role(id)) }

func (c *testCluster) awaitRole(id, role string) {
	c.t.Helper()
	eventually.True(c.t, 2*eventually.Soon, "role "+role, func() error {
		if got := c.role(id); got != role {
			return fmt.Errorf("is %s", got)
		}
		return nil
	})
}

// reopen waits until the i-th replica asks for a restart, and restarts it as the daemon does.
func (c *testCluster) reopen(i int) *Replica {
	c.t.Helper()
	old := c.replicas[i]
	select {
	case <-old.membership.Restart():
	case <-time.After(eventually.Soon):
		c.t.Fatal("the replica does not restart")
	}
	left, alter := old.membership.HasLeft(), c.alter
	c.stop(i)
	c.alter = func(j int, cfg *Config) {
		if alter != nil {
			alter(j, cfg)
		}
		cfg.Left = left
		cfg.Gossip.Join = nil
	}
	defer func() { c.alter = alter }()
	return c.start(i)
}

func (c *testCluster) index(r *Replica) int {
	for i, is := range c.replicas {
		if is == r {
			return i
		}
	}
	c.t.Fatal("not one of them")
	return 0
}

// awaitDead waits until the leader considers the replica with the given id dead.
func (c *testCluster) awaitDead(id string) {
	c.t.Helper()
	eventually.True(c.t, 3*eventually.Soon, "replica dead", func() error {
		return c.leader().detector.CheckDead(c.t.Context(), id)
	})
}

// commit makes a change at every replica, and waits until the replicas agree.
func (c *testCluster) commit(n int) {
	c.t.Helper()
	for i, r := range c.running() {
		change(c.t, r, topicChange(10*n+i))
	}
	c.checkSameState()
}
