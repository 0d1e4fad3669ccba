package upgrade

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// newCommands is the number of commands of each kind that must succeed between two steps of an
// upgrade.
const newCommands = 50

// TestUpgrade does a rolling upgrade of the recommended deployment under traffic, rolls it back
// halfway, and then completes it. Each version leads followers of the other at some point. It then
// rolls all replicas back. At no step may a lookup miss a producer, a consumer miss a message, an
// acknowledged change be lost, or the fingerprints differ.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	w := startTraffic(t, newClusterOfLastRelease(t, "-without-quorum=overlay"))
	w.checkProgress(t, "all are old")
	w.upgradeInSteps(t, harness.BuildLastRelease(t))
	w.replaceAll(t, harness.BuildLastRelease(t), "rolled back")
	w.finish(t)
}

// TestUpgradeWithDefaults does one rolling upgrade from the last release, during which each version
// leads the other, and one rolling rollback. The replicas run with the default -without-quorum.
func TestUpgradeWithDefaults(t *testing.T) {
	t.Parallel()
	c := newClusterOfLastRelease(t)
	r1, r2, r3 := c.Replicas[0], c.Replicas[1], c.Replicas[2]
	w := startTraffic(t, c)
	w.ReplaceBinary(t, r1, harness.Programs.Raftlookupd)
	w.MakeLeader(t, r1)
	w.checkProgress(t, "a new leader with two old followers")
	w.ReplaceBinary(t, r2, harness.Programs.Raftlookupd)
	w.MakeLeader(t, r3)
	w.checkProgress(t, "an old leader with two new followers")
	w.ReplaceBinary(t, r3, harness.Programs.Raftlookupd)
	w.checkProgress(t, "all are new")
	w.replaceAll(t, harness.BuildLastRelease(t), "rolled back")
	w.finish(t)
}

// upgradeInSteps goes through the mixed-version configurations, including a partial rollback, and
// ends with all replicas upgraded.
func (w *traffic) upgradeInSteps(t *testing.T, older string) {
	t.Helper()
	r1, r2, r3 := w.Replicas[0], w.Replicas[1], w.Replicas[2]
	for _, step := range []struct {
		r      *harness.Replica
		bin    string
		leader *harness.Replica // leader after the step
		what   string
	}{
		{r1, harness.Programs.Raftlookupd, r1, "a new leader with two old followers"},
		{r2, harness.Programs.Raftlookupd, r3, "an old leader with two new followers"},
		{r2, older, r2, "rollback: an old leader with a new follower"},
		{r1, older, r1, "rollback: all are old again"},
		{r3, harness.Programs.Raftlookupd, r2, "an old leader with a new follower"},
		{r1, harness.Programs.Raftlookupd, r3, "a new leader with an old follower"},
	} {
		w.ReplaceBinary(t, step.r, step.bin)
		w.checkProgress(t, "replaced: "+step.what)
		w.MakeLeader(t, step.leader)
		w.checkProgress(t, step.what)
	}
	w.ReplaceBinary(t, r2, harness.Programs.Raftlookupd)
	w.checkProgress(t, "all are new")
}

// replaceAll restarts each replica in turn with bin.
func (w *traffic) replaceAll(t *testing.T, bin, what string) {
	t.Helper()
	for _, r := range w.Replicas {
		w.ReplaceBinary(t, r, bin)
		w.checkProgress(t, r.Name+" is "+what)
	}
}

// newClusterOfLastRelease starts three replicas.
func newClusterOfLastRelease(t *testing.T, flags ...string) *harness.Cluster {
	t.Helper()
	c := harness.PrepareCluster(t, 3, slices.Concat(harness.DefaultTimeouts, flags)...)
	for _, r := range c.Replicas {
		r.Bin = harness.BuildLastRelease(t)
		r.Launch(t)
	}
	c.WaitForLeader(t)
	return c
}

// checkProgress waits until more commands of each kind have succeeded. All replicas must be
// running, have the same registry, and be able to commit a change, and a new consumer must find
// every real nsqd.
func (w *traffic) checkProgress(t *testing.T, what string) {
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
	w.checkDelivery(t, what)
	t.Logf("%s: %v", what, time.Since(start).Round(time.Millisecond))
}

// finish stops the traffic and compares the registry with the ledger.
func (w *traffic) finish(t *testing.T) {
	t.Helper()
	w.quiet()
	w.waitForLedger(t)
	for _, n := range w.changing {
		harness.Eventually(t, harness.ClusterTimeout, func() error { return w.CheckAll(n.IsListed) })
	}
	// WaitConverged would be too slow here, because it requests each of some thousand topics.
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return errors.Join(fingerprints(w.Cluster), w.SameResponse("/topics"), w.SameResponse("/nodes"),
			w.SameResponse("/lookup?topic="+keptTopic))
	})
	w.RequireAllRunning(t)
	w.stop()
}
