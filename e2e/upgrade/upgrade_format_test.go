package upgrade

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// TestUpgradeOverTwoReleases upgrades a cluster from the first release to this version by way of
// the second. Afterwards the first release is rejected.
func TestUpgradeOverTwoReleases(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, harness.FirstRelease)
	older := c.Replicas[0].Bin
	c.CreateTopics(t, "before")
	for _, r := range c.Replicas {
		upgradeToSecondRelease(t, c, r)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { return c.HasFormat(harness.NewestFormat) })
	for _, r := range c.Replicas {
		c.ReplaceBinary(t, r, harness.Programs.Raftlookupd)
	}
	c.CreateTopics(t, "after")
	harness.Throughout(t, 2*time.Second, pauseUnderNsqd(t, c, c.Follower(t)))
	expectDataPathsTooNew(t, c, older)
	expectOldMemberRejected(t, c, older)
	c.WaitConverged(t)
	if err := errors.Join(c.HasFormat(harness.NewestFormat), c.HasTopics("before", "after")); err != nil {
		t.Error(err)
	}
}

// upgradeToSecondRelease replaces the first release with the second. On its first start, the second
// release may mistake its own data path for an older copy and exit, so it is restarted as a service
// manager would.
func upgradeToSecondRelease(t *testing.T, c *harness.Cluster, r *harness.Replica) {
	t.Helper()
	c.StopAll(t, r)
	r.Bin = harness.Release(t, harness.SecondRelease)
	r.Launch(t)
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		if r.HasExited() {
			r.Launch(t)
		}
		_, err := c.Leader()
		return err
	})
}

// pauseUnderNsqd pauses a replica until its nsqd times out and disconnects. The returned function
// checks that the nsqd is still listed.
func pauseUnderNsqd(t *testing.T, c *harness.Cluster, r *harness.Replica) (listed func() error) {
	t.Helper()
	nsqd := harness.MustConnect(t, r.Lookupd, "nsqd-paused", "paused c")
	nsqd.Timeout = harness.FakeNsqdTimeout
	listed = func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("paused", "nsqd-paused:4150") })
	}
	if err := nsqd.ExpectOK("PING"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, listed)
	r.Pause(t)
	// Retry, because the replica may respond once more before the pause takes effect.
	harness.Eventually(t, harness.Timeout, func() error {
		if nsqd.ExpectOK("PING") == nil {
			return fmt.Errorf("%s still answers", r.Name)
		}
		return nil
	})
	nsqd.Close()
	r.Resume(t)
	c.RequireAllRunning(t)
	return listed
}

// expectDataPathsTooNew starts an older binary on each replica's data path in turn. It must log
// that it is too old and must never serve.
func expectDataPathsTooNew(t *testing.T, c *harness.Cluster, older string) {
	t.Helper()
	for _, r := range c.Replicas {
		c.StopAll(t, r)
		r.Bin = older
		r.Launch(t)
		harness.Eventually(t, harness.ClusterTimeout, func() error {
			if !tooOld.MatchString(r.Stderr.String()) {
				return fmt.Errorf("%s on a data path of a newer format does not say that it is too old: %s",
					harness.FirstRelease, r.LastLine())
			}
			return nil
		})
		if r.Serving() == nil {
			t.Errorf("%s serves on a data path of a newer format", harness.FirstRelease)
		}
		r.Kill()
		r.Bin = harness.Programs.Raftlookupd
		c.StartAll(t, r)
	}
}

// tooOld matches messages saying that a binary is too old for a cluster or a data path.
var tooOld = regexp.MustCompile(`newer version of raftlookupd|too old|upgrade`)

// expectOldMemberRejected tries to join a new replica that runs an older binary. The cluster must
// reject it.
func expectOldMemberRejected(t *testing.T, c *harness.Cluster, older string) {
	t.Helper()
	r := harness.NewReplica(t, "r9", append([]string{"-join", c.JoinList()}, harness.DefaultTimeouts...)...)
	r.Bin = older
	r.Launch(t)
	waitForTooOld(t, c, r)
	outside := func() error { return c.HasRole("r9", "none") }
	harness.Eventually(t, harness.ClusterTimeout, outside) // gossip takes a moment
	harness.Throughout(t, 2*time.Second, outside)
	if r.HasExited() {
		t.Errorf("the rejected replica exited: %s", r.LastLine())
	}
	t.Logf("%s says: %s", r.Name, r.LastLine())
	r.Kill()
}

// waitForTooOld waits until a running replica has logged that r's binary is too old.
func waitForTooOld(t *testing.T, c *harness.Cluster, r *harness.Replica) {
	t.Helper()
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		for _, other := range c.Running() {
			for line := range strings.Lines(other.Stderr.String()) {
				// The first release does not send its name in the handshake.
				about := strings.Contains(line, "name="+r.Name) || strings.Contains(line, "release 0.1.0")
				if about && tooOld.MatchString(line) {
					t.Logf("%s says: %s", other.Name, strings.TrimSpace(line))
					return nil
				}
			}
		}
		return fmt.Errorf("no replica has said that %s is too old", r.Name)
	})
}

// TestUpgradeLeavesOneBehind removes a dead replica during an upgrade over two releases. When it
// returns with its old binary and data, the cluster must reject it and keep working. Once upgraded,
// it needs an empty data path to rejoin.
func TestUpgradeLeavesOneBehind(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, harness.FirstRelease)
	r1, r2, r3 := c.Replicas[0], c.Replicas[1], c.Replicas[2]
	upgradeToSecondRelease(t, c, r1)
	upgradeToSecondRelease(t, c, r2)
	r3.Kill()
	c.WaitForLeader(t)
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		_, err := r1.TryLookupctl(t, "remove", r3.Name) // the leader first verifies that r3 is dead
		return err
	})
	harness.Eventually(t, harness.ClusterTimeout, func() error { return c.HasFormat(harness.NewestFormat) })
	left := &harness.Cluster{Replicas: []*harness.Replica{r1, r2}}
	left.ReplaceBinary(t, r1, harness.Programs.Raftlookupd)
	left.ReplaceBinary(t, r2, harness.Programs.Raftlookupd)
	r3.Launch(t)
	waitForTooOld(t, left, r3)
	harness.Throughout(t, 2*time.Second, func() error {
		if r3.Serving() == nil {
			return errors.New("r3 serves")
		}
		return nil
	})
	left.CreateTopics(t, "after")
	t.Logf("r3 says: %s", r3.LastLine())
	if !r3.HasExited() {
		r3.Kill()
	}
	r3.Bin = harness.Programs.Raftlookupd
	// r3's data path predates the cluster's keys.
	r3.Launch(t)
	harness.Eventually(t, harness.Timeout, func() error {
		if !strings.Contains(r3.Stderr.String(), "stop this replica, move the files out") {
			return errors.New("r3 does not say what to do")
		}
		return nil
	})
	r3.Kill()
	if err := os.RemoveAll(r3.DataPath); err != nil {
		t.Fatal(err)
	}
	c.StartAll(t, r3)
	if err := c.HasTopics("after"); err != nil {
		t.Error(err)
	}
}

// TestUpgradeReadsSnapshot starts this version on a data path that holds a snapshot of the first
// release.
func TestUpgradeReadsSnapshot(t *testing.T) {
	t.Parallel()
	r := harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
	r.Bin = harness.Release(t, harness.FirstRelease)
	r.Start(t)
	if err := r.Post("/channel/create?topic=kept&channel=c"); err != nil {
		t.Fatal(err)
	}
	harness.MustConnect(t, r.Lookupd, "nsqd-old", "registered c")
	harness.Eventually(t, harness.Timeout, func() error { return r.HasProducers("registered", "nsqd-old:4150") })
	r.Stop(t, syscall.SIGTERM)
	// "raftlookupd recover" leaves a snapshot and an empty log.
	recovery := exec.Command(r.Bin, "recover", "-data-path", r.DataPath, "-yes")
	recovery.Env = subprocess.Environ()
	if out, err := recovery.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := harness.HasSnapshotAt(1, r); err != nil {
		t.Fatal(err)
	}
	r.Bin = harness.Programs.Raftlookupd
	r.Start(t)
	complete := func() error {
		channels, err := r.Channels("kept")
		if err == nil && !slices.Equal(channels, []string{"c"}) {
			err = fmt.Errorf("channels are %v", channels)
		}
		return errors.Join(err, r.HasProducers("registered", "nsqd-old:4150"))
	}
	if err := complete(); err != nil {
		t.Error(err)
	}
	// The replica is the whole cluster, so it activates the newest format immediately.
	lone := &harness.Cluster{Replicas: []*harness.Replica{r}}
	harness.Eventually(t, harness.Timeout, func() error { return lone.HasFormat(harness.NewestFormat) })
	expectDataPathsTooNew(t, lone, harness.Release(t, harness.FirstRelease))
	if err := complete(); err != nil {
		t.Error(err)
	}
}
