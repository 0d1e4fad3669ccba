package e2e

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"
)

// newCommands is how many commands of each kind must succeed between two steps of an upgrade.
const newCommands = 50

// TestUpgrade replaces the programs of a cluster one by one under traffic: forward, back before all were replaced, and
// forward again. Each version leads followers of the other once. Afterwards all replicas go back, and forward again. At
// each step no consumer may miss a producer, no acknowledged change may be lost, and all fingerprints must agree.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	forReleases(t, mixableReleases, func(t *testing.T, tag string) {
		if tag == lastRelease || os.Getenv("E2E_LONG") == "1" {
			upgradeAndRollBack(t, tag)
		} else {
			upgradeAndRollBackOnce(t, tag)
		}
	})
}

// upgradeAndRollBackOnce is the short form for releases before the last: one rolling upgrade, in which
// each version leads the other, and one rolling rollback.
func upgradeAndRollBackOnce(t *testing.T, tag string) {
	c := newClusterOf(t, tag)
	r1, r2, r3 := c.replicas[0], c.replicas[1], c.replicas[2]
	w := startTraffic(t, c)
	w.replace(t, r1, programs.raftlookupd)
	w.leads(t, r1)
	w.goesOn(t, "a new leader above two old followers")
	w.replace(t, r2, programs.raftlookupd)
	w.leads(t, r3)
	w.goesOn(t, "an old leader above two new followers")
	w.replace(t, r3, programs.raftlookupd)
	w.goesOn(t, "all are new")
	w.replaceAll(t, release(t, tag), "back again")
	w.ends(t)
}

func upgradeAndRollBack(t *testing.T, tag string) {
	c := newClusterOf(t, tag)
	older := c.replicas[0].bin
	w := startTraffic(t, c)
	w.goesOn(t, "all are old")
	w.upgrades(t, older)
	w.replaceAll(t, older, "back again")
	w.replaceAll(t, programs.raftlookupd, "new again")
	w.ends(t)
}

// upgrades replaces an older program back and forth.
func (w *traffic) upgrades(t *testing.T, older string) {
	t.Helper()
	r1, r2, r3 := w.replicas[0], w.replicas[1], w.replicas[2]
	for _, step := range []struct {
		r      *replica
		bin    string
		leader *replica // after the step
		what   string
	}{
		{r1, programs.raftlookupd, r1, "a new leader above two old followers"},
		{r2, programs.raftlookupd, r3, "an old leader above two new followers"},
		{r2, older, r2, "back: an old leader above a new follower"},
		{r1, older, r1, "back: all are old again"},
		{r3, programs.raftlookupd, r2, "an old leader above a new follower"},
		{r1, programs.raftlookupd, r3, "a new leader above an old follower"},
	} {
		w.replace(t, step.r, step.bin)
		w.goesOn(t, "replaced: "+step.what)
		w.leads(t, step.leader)
		w.goesOn(t, step.what)
	}
	w.replace(t, r2, programs.raftlookupd)
	w.goesOn(t, "all are new")
}

// replaceAll replaces the program of each replica.
func (w *traffic) replaceAll(t *testing.T, bin, what string) {
	t.Helper()
	for _, r := range w.replicas {
		w.replace(t, r, bin)
		w.goesOn(t, r.name+" is "+what)
	}
}

// newClusterOf starts three replicas of a release.
func newClusterOf(t *testing.T, tag string) *cluster {
	t.Helper()
	c := prepareCluster(t, 3, defaultTimes...)
	for _, r := range c.replicas {
		r.bin = release(t, tag)
		r.launch(t)
	}
	c.settle(t)
	return c
}

// replace restarts a replica with another program on the same data path.
func (c *cluster) replace(t *testing.T, r *replica, bin string) {
	t.Helper()
	start := time.Now()
	if code := r.stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("%s: exit code %d", r.name, code)
	}
	r.bin = bin
	r.launch(t)
	c.settle(t)
	c.allRun(t)
	t.Logf("%s is replaced: %v", r.name, time.Since(start).Round(time.Millisecond))
}

// allRun fails the test when a replica has ended.
func (c *cluster) allRun(t *testing.T) {
	t.Helper()
	for _, r := range c.replicas {
		if r.HasExited() {
			t.Fatalf("%s has ended: %s", r.name, r.lastLine())
		}
	}
}

// leads makes a replica the leader.
func (c *cluster) leads(t *testing.T, r *replica) {
	t.Helper()
	start := time.Now()
	eventually(t, clusterPatience, func() error {
		if leader, err := c.led(); err != nil || leader == r {
			return err
		}
		_, err := c.up()[0].tryLookupctl(t, "transfer", r.name)
		return errors.Join(err, errors.New("leadership has just been moved"))
	})
	t.Logf("%s leads: %v", r.name, time.Since(start).Round(time.Millisecond))
}

// goesOn waits until more commands of each kind have succeeded. All replicas must run, have the same registry, and
// commit a change each.
func (w *traffic) goesOn(t *testing.T, what string) {
	t.Helper()
	start := time.Now()
	before := w.progress()
	check := func() error {
		for i, n := range w.progress() {
			if n < before[i]+newCommands {
				return fmt.Errorf("%s: %d changes of kind %d, were %d", what, n, i, before[i])
			}
		}
		return w.fingerprints()
	}
	if err := poll(clusterPatience, check); err != nil {
		t.Error(err)
	}
	w.allRun(t)
	w.creates(t, "at-each-step")
	t.Logf("%s: %v", what, time.Since(start).Round(time.Millisecond))
}

// ends stops the traffic, and compares the registry with the ledger.
func (w *traffic) ends(t *testing.T) {
	t.Helper()
	w.quiet()
	w.complete(t)
	for _, n := range w.changing {
		eventually(t, clusterPatience, func() error { return w.everywhere(n.isListed) })
	}
	eventually(t, clusterPatience, func() error { // agree would ask for each of some thousand topics
		return errors.Join(w.fingerprints(), w.same("/topics"), w.same("/nodes"), w.same("/lookup?topic="+keptTopic))
	})
	w.allRun(t)
	w.stop()
}

// newestFormat is the format of the current program.
const newestFormat = 2

// hasFormat returns nil when all running replicas report this format.
func (c *cluster) hasFormat(want uint64) error {
	for _, r := range c.up() {
		var s struct {
			Registry struct {
				LogLevel *uint64 `json:"log_level"`
			}
		}
		if err := r.get("/cluster/status", &s); err != nil {
			return err
		}
		if got := s.Registry.LogLevel; got == nil || *got != want {
			return fmt.Errorf("%s does not say that format %d is in force", r.name, want)
		}
	}
	return nil
}
