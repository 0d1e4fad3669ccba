package upgrade

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// newCommands is how many commands of each kind must succeed between two steps of an upgrade.
const newCommands = 50

// TestUpgrade replaces the programs of a cluster one by one under traffic: forward, back before all were replaced, and
// forward again. Each version leads followers of the other once. Afterwards all replicas go back, and forward again. At
// each step no consumer may miss a producer, no acknowledged change may be lost, and all fingerprints must agree.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	forReleases(t, mixableReleases, func(t *testing.T, tag string) {
		if tag == harness.LastRelease || os.Getenv("E2E_LONG") == "1" {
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
	r1, r2, r3 := c.Replicas[0], c.Replicas[1], c.Replicas[2]
	w := startTraffic(t, c)
	w.ReplaceBinary(t, r1, harness.Programs.Raftlookupd)
	w.MakeLeader(t, r1)
	w.goesOn(t, "a new leader above two old followers")
	w.ReplaceBinary(t, r2, harness.Programs.Raftlookupd)
	w.MakeLeader(t, r3)
	w.goesOn(t, "an old leader above two new followers")
	w.ReplaceBinary(t, r3, harness.Programs.Raftlookupd)
	w.goesOn(t, "all are new")
	w.replaceAll(t, harness.Release(t, tag), "back again")
	w.ends(t)
}

func upgradeAndRollBack(t *testing.T, tag string) {
	c := newClusterOf(t, tag)
	older := c.Replicas[0].Bin
	w := startTraffic(t, c)
	w.goesOn(t, "all are old")
	w.upgrades(t, older)
	w.replaceAll(t, older, "back again")
	w.replaceAll(t, harness.Programs.Raftlookupd, "new again")
	w.ends(t)
}

// upgrades replaces an older program back and forth.
func (w *traffic) upgrades(t *testing.T, older string) {
	t.Helper()
	r1, r2, r3 := w.Replicas[0], w.Replicas[1], w.Replicas[2]
	for _, step := range []struct {
		r      *harness.Replica
		bin    string
		leader *harness.Replica // after the step
		what   string
	}{
		{r1, harness.Programs.Raftlookupd, r1, "a new leader above two old followers"},
		{r2, harness.Programs.Raftlookupd, r3, "an old leader above two new followers"},
		{r2, older, r2, "back: an old leader above a new follower"},
		{r1, older, r1, "back: all are old again"},
		{r3, harness.Programs.Raftlookupd, r2, "an old leader above a new follower"},
		{r1, harness.Programs.Raftlookupd, r3, "a new leader above an old follower"},
	} {
		w.ReplaceBinary(t, step.r, step.bin)
		w.goesOn(t, "replaced: "+step.what)
		w.MakeLeader(t, step.leader)
		w.goesOn(t, step.what)
	}
	w.ReplaceBinary(t, r2, harness.Programs.Raftlookupd)
	w.goesOn(t, "all are new")
}

// replaceAll replaces the program of each replica.
func (w *traffic) replaceAll(t *testing.T, bin, what string) {
	t.Helper()
	for _, r := range w.Replicas {
		w.ReplaceBinary(t, r, bin)
		w.goesOn(t, r.Name+" is "+what)
	}
}

// newClusterOf starts three replicas of a release.
func newClusterOf(t *testing.T, tag string) *harness.Cluster {
	t.Helper()
	c := harness.PrepareCluster(t, 3, harness.DefaultTimeouts...)
	for _, r := range c.Replicas {
		r.Bin = harness.Release(t, tag)
		r.Launch(t)
	}
	c.WaitForLeader(t)
	return c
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
		return fingerprints(w.Cluster)
	}
	if err := harness.Poll(harness.ClusterTimeout, check); err != nil {
		t.Error(err)
	}
	w.RequireAllRunning(t)
	w.CreateTopics(t, "at-each-step")
	t.Logf("%s: %v", what, time.Since(start).Round(time.Millisecond))
}

// ends stops the traffic, and compares the registry with the ledger.
func (w *traffic) ends(t *testing.T) {
	t.Helper()
	w.quiet()
	w.complete(t)
	for _, n := range w.changing {
		harness.Eventually(t, harness.ClusterTimeout, func() error { return w.CheckAll(n.isListed) })
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { // agree would ask for each of some thousand topics
		return errors.Join(fingerprints(w.Cluster), w.SameResponse("/topics"), w.SameResponse("/nodes"),
			w.SameResponse("/lookup?topic="+keptTopic))
	})
	w.RequireAllRunning(t)
	w.stop()
}
