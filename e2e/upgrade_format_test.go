package e2e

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

	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// TestUpgradeOverTwoReleases upgrades a cluster of the first release by way of the second one. The
// first release is refused afterwards.
func TestUpgradeOverTwoReleases(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, firstRelease)
	older := c.replicas[0].bin
	c.creates(t, "before")
	for _, r := range c.replicas {
		c.leavesFirst(t, r)
	}
	eventually(t, clusterPatience, func() error { return c.hasFormat(newestFormat) })
	for _, r := range c.replicas {
		c.replace(t, r, programs.raftlookupd)
	}
	c.creates(t, "after")
	throughout(t, 2*time.Second, c.pausesUnderNsqd(t, c.follower(t)))
	c.refusesOlder(t, older)
	c.refusesOlderMember(t, older)
	c.agree(t)
	if err := errors.Join(c.hasFormat(newestFormat), c.hasTopics("before", "after")); err != nil {
		t.Error(err)
	}
}

// leavesFirst replaces the first release by the second one. That may take its own data path for an
// older copy at its first start, and exit. Then it is started again, as a service manager does.
func (c *cluster) leavesFirst(t *testing.T, r *replica) {
	t.Helper()
	c.stopAll(t, r)
	r.bin = release(t, secondRelease)
	r.launch(t)
	eventually(t, clusterPatience, func() error {
		if r.HasExited() {
			r.launch(t)
		}
		_, err := c.led()
		return err
	})
}

// pausesUnderNsqd pauses a replica until an nsqd closes the connection, because it got no answer.
// The nsqd stays listed, which the returned function checks.
func (c *cluster) pausesUnderNsqd(t *testing.T, r *replica) (listed func() error) {
	t.Helper()
	nsqd := mustConnect(t, r.lookupd, "nsqd-paused", "paused c")
	nsqd.timeout = clientTimeout
	listed = func() error {
		return c.everywhere(func(l *lookupd) error { return l.hasProducers("paused", "nsqd-paused:4150") })
	}
	if err := nsqd.expectOK("PING"); err != nil {
		t.Fatal(err)
	}
	eventually(t, patience, listed)
	r.pause(t)
	eventually(t, patience, func() error { // the replica may have answered just before the pause
		if nsqd.expectOK("PING") == nil {
			return fmt.Errorf("%s still answers", r.name)
		}
		return nil
	})
	nsqd.Close()
	r.resume(t)
	c.allRun(t)
	return listed
}

// refusesOlder starts an older program on the data path of each replica, one after another. The program must log that
// it is too old, and never serve.
func (c *cluster) refusesOlder(t *testing.T, older string) {
	t.Helper()
	for _, r := range c.replicas {
		c.stopAll(t, r)
		r.bin = older
		r.launch(t)
		eventually(t, clusterPatience, func() error {
			if !tooOld.MatchString(r.stderr.String()) {
				return fmt.Errorf("%s on a data path of a newer format does not say that it is too old: %s",
					firstRelease, r.lastLine())
			}
			return nil
		})
		if r.serves() == nil {
			t.Errorf("%s serves on a data path of a newer format", firstRelease)
		}
		r.Kill()
		r.bin = programs.raftlookupd
		c.startAll(t, r)
	}
}

// tooOld matches messages that a program is too old for a cluster or a data path.
var tooOld = regexp.MustCompile(`newer version of raftlookupd|too old|upgrade`)

// refusesOlderMember starts a new replica with an older program, which the cluster must refuse.
func (c *cluster) refusesOlderMember(t *testing.T, older string) {
	t.Helper()
	r := newReplica(t, "r9", append([]string{"-join", c.gossip()}, defaultTimes...)...)
	r.bin = older
	r.launch(t)
	c.saysTooOld(t, r)
	outside := func() error { return c.hasRole("r9", "none") }
	eventually(t, clusterPatience, outside) // gossip needs a moment
	throughout(t, 2*time.Second, outside)
	if r.HasExited() {
		t.Errorf("it has ended: %s", r.lastLine())
	}
	t.Logf("%s says: %s", r.name, r.lastLine())
	r.Kill()
}

// saysTooOld waits until a running replica has logged that the program of r is too old.
func (c *cluster) saysTooOld(t *testing.T, r *replica) {
	t.Helper()
	eventually(t, clusterPatience, func() error {
		for _, other := range c.up() {
			for line := range strings.Lines(other.stderr.String()) {
				// its greeting does not name it
				about := strings.Contains(line, "name="+r.name) || strings.Contains(line, "release 0.1.0")
				if about && tooOld.MatchString(line) {
					t.Logf("%s says: %s", other.name, strings.TrimSpace(line))
					return nil
				}
			}
		}
		return fmt.Errorf("no replica has said that %s is too old", r.name)
	})
}

// TestUpgradeLeavesOneBehind removes a dead replica during an upgrade over two releases. The
// cluster must refuse its old program when it returns with its data, and continue. After its
// upgrade the replica needs an empty data path.
func TestUpgradeLeavesOneBehind(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, firstRelease)
	r1, r2, r3 := c.replicas[0], c.replicas[1], c.replicas[2]
	c.leavesFirst(t, r1)
	c.leavesFirst(t, r2)
	r3.Kill()
	c.settle(t)
	eventually(t, clusterPatience, func() error {
		_, err := r1.tryLookupctl(t, "remove", r3.name) // the leader first checks that it is dead
		return err
	})
	eventually(t, clusterPatience, func() error { return c.hasFormat(newestFormat) })
	left := &cluster{replicas: []*replica{r1, r2}}
	left.replace(t, r1, programs.raftlookupd)
	left.replace(t, r2, programs.raftlookupd)
	r3.launch(t)
	left.saysTooOld(t, r3)
	throughout(t, 2*time.Second, func() error {
		if r3.serves() == nil {
			return errors.New("r3 serves")
		}
		return nil
	})
	left.creates(t, "after")
	t.Logf("r3 says: %s", r3.lastLine())
	if !r3.HasExited() {
		r3.Kill()
	}
	r3.bin = programs.raftlookupd
	r3.launch(t) // it has no keys of the cluster
	eventually(t, patience, func() error {
		if !strings.Contains(r3.stderr.String(), "move its data path away") {
			return errors.New("r3 does not say what to do")
		}
		return nil
	})
	r3.Kill()
	if err := os.RemoveAll(r3.data); err != nil {
		t.Fatal(err)
	}
	c.startAll(t, r3)
	if err := c.hasTopics("after"); err != nil {
		t.Error(err)
	}
}

// TestUpgradeReadsSnapshot starts the new program on a data path with a snapshot of the first release.
func TestUpgradeReadsSnapshot(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "r1", defaultTimes...)
	r.bin = release(t, firstRelease)
	r.start(t)
	if err := r.post("/channel/create?topic=kept&channel=c"); err != nil {
		t.Fatal(err)
	}
	mustConnect(t, r.lookupd, "nsqd-old", "registered c")
	eventually(t, patience, func() error { return r.hasProducers("registered", "nsqd-old:4150") })
	r.stop(t, syscall.SIGTERM)
	recovery := exec.Command(r.bin, "recover", "-data-path", r.data, "-yes") // leaves a snapshot and no log
	recovery.Env = subprocess.Environ()
	if out, err := recovery.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := hasSnapshotAt(1, r); err != nil {
		t.Fatal(err)
	}
	r.bin = programs.raftlookupd
	r.start(t)
	complete := func() error {
		channels, err := r.channels("kept")
		if err == nil && !slices.Equal(channels, []string{"c"}) {
			err = fmt.Errorf("channels are %v", channels)
		}
		return errors.Join(err, r.hasProducers("registered", "nsqd-old:4150"))
	}
	if err := complete(); err != nil {
		t.Error(err)
	}
	// The replica is the whole cluster, so that the format rises at once.
	lone := &cluster{replicas: []*replica{r}}
	eventually(t, patience, func() error { return lone.hasFormat(newestFormat) })
	lone.refusesOlder(t, release(t, firstRelease))
	if err := complete(); err != nil {
		t.Error(err)
	}
}
