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

	"github.com/raftlookupd/raftlookupd/e2e/harness"
	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// TestUpgradeOverTwoReleases upgrades a cluster of the first release by way of the second one. The
// first release is refused afterwards.
func TestUpgradeOverTwoReleases(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, harness.FirstRelease)
	older := c.Replicas[0].Bin
	c.CreateTopics(t, "before")
	for _, r := range c.Replicas {
		leavesFirst(t, c, r)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { return c.HasFormat(harness.NewestFormat) })
	for _, r := range c.Replicas {
		c.ReplaceBinary(t, r, harness.Programs.Raftlookupd)
	}
	c.CreateTopics(t, "after")
	harness.Throughout(t, 2*time.Second, pausesUnderNsqd(t, c, c.Follower(t)))
	refusesOlder(t, c, older)
	refusesOlderMember(t, c, older)
	c.WaitConverged(t)
	if err := errors.Join(c.HasFormat(harness.NewestFormat), c.HasTopics("before", "after")); err != nil {
		t.Error(err)
	}
}

// leavesFirst replaces the first release by the second one. That may take its own data path for an
// older copy at its first start, and exit. Then it is started again, as a service manager does.
func leavesFirst(t *testing.T, c *harness.Cluster, r *harness.Replica) {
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

// pausesUnderNsqd pauses a replica until an nsqd closes the connection, because it got no answer.
// The nsqd stays listed, which the returned function checks.
func pausesUnderNsqd(t *testing.T, c *harness.Cluster, r *harness.Replica) (listed func() error) {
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
	harness.Eventually(t, harness.Timeout, func() error { // the replica may have answered just before the pause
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

// refusesOlder starts an older program on the data path of each replica, one after another. The program must log that
// it is too old, and never serve.
func refusesOlder(t *testing.T, c *harness.Cluster, older string) {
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

// tooOld matches messages that a program is too old for a cluster or a data path.
var tooOld = regexp.MustCompile(`newer version of raftlookupd|too old|upgrade`)

// refusesOlderMember starts a new replica with an older program, which the cluster must refuse.
func refusesOlderMember(t *testing.T, c *harness.Cluster, older string) {
	t.Helper()
	r := harness.NewReplica(t, "r9", append([]string{"-join", c.JoinList()}, harness.DefaultTimeouts...)...)
	r.Bin = older
	r.Launch(t)
	saysTooOld(t, c, r)
	outside := func() error { return c.HasRole("r9", "none") }
	harness.Eventually(t, harness.ClusterTimeout, outside) // gossip needs a moment
	harness.Throughout(t, 2*time.Second, outside)
	if r.HasExited() {
		t.Errorf("it has ended: %s", r.LastLine())
	}
	t.Logf("%s says: %s", r.Name, r.LastLine())
	r.Kill()
}

// saysTooOld waits until a running replica has logged that the program of r is too old.
func saysTooOld(t *testing.T, c *harness.Cluster, r *harness.Replica) {
	t.Helper()
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		for _, other := range c.Running() {
			for line := range strings.Lines(other.Stderr.String()) {
				// its greeting does not name it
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

// TestUpgradeLeavesOneBehind removes a dead replica during an upgrade over two releases. The
// cluster must refuse its old program when it returns with its data, and continue. After its
// upgrade the replica needs an empty data path.
func TestUpgradeLeavesOneBehind(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, harness.FirstRelease)
	r1, r2, r3 := c.Replicas[0], c.Replicas[1], c.Replicas[2]
	leavesFirst(t, c, r1)
	leavesFirst(t, c, r2)
	r3.Kill()
	c.WaitForLeader(t)
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		_, err := r1.TryLookupctl(t, "remove", r3.Name) // the leader first checks that it is dead
		return err
	})
	harness.Eventually(t, harness.ClusterTimeout, func() error { return c.HasFormat(harness.NewestFormat) })
	left := &harness.Cluster{Replicas: []*harness.Replica{r1, r2}}
	left.ReplaceBinary(t, r1, harness.Programs.Raftlookupd)
	left.ReplaceBinary(t, r2, harness.Programs.Raftlookupd)
	r3.Launch(t)
	saysTooOld(t, left, r3)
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
	r3.Launch(t) // it has no keys of the cluster
	harness.Eventually(t, harness.Timeout, func() error {
		if !strings.Contains(r3.Stderr.String(), "move its data path away") {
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

// TestUpgradeReadsSnapshot starts the new program on a data path with a snapshot of the first release.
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
	recovery := exec.Command(r.Bin, "recover", "-data-path", r.DataPath, "-yes") // leaves a snapshot and no log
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
	// The replica is the whole cluster, so that the format rises at once.
	lone := &harness.Cluster{Replicas: []*harness.Replica{r}}
	harness.Eventually(t, harness.Timeout, func() error { return lone.HasFormat(harness.NewestFormat) })
	refusesOlder(t, lone, harness.Release(t, harness.FirstRelease))
	if err := complete(); err != nil {
		t.Error(err)
	}
}
