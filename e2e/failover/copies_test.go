package failover

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// saysCopy matches the messages of both sides about a replica that was started from a copy of a data path.
var saysCopy = regexp.MustCompile(`\b(copy|copied)\b`)

// copyData copies the data path of a replica that is stopped or paused, as a backup or a snapshot of a virtual machine
// does.
func copyData(t *testing.T, r *harness.Replica) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(r.DataPath)); err != nil {
		t.Fatal(err)
	}
	return to
}

// restore replaces the data path of a stopped replica with a copy.
func restore(t *testing.T, r *harness.Replica, copied string) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(r.DataPath), os.CopyFS(r.DataPath, os.DirFS(copied))); err != nil {
		t.Fatal(err)
	}
}

// refusesCopy waits until a replica that was started from a copy has exited with one line. One of the others must have
// logged the reason.
func refusesCopy(t *testing.T, c *harness.Cluster, r *harness.Replica) {
	t.Helper()
	select {
	case <-r.Exited:
	case <-time.After(harness.ClusterTimeout):
		t.Fatalf("%s goes on from a copy of its data path\n%s", r.Name, r.Stderr.Tail())
	}
	line := r.LastLine()
	if code := r.WaitExit(t); code != 1 || !strings.HasPrefix(line, "raftlookupd: ") || !saysCopy.MatchString(line) {
		t.Errorf("%s: exit code %d, the last line is %q", r.Name, code, line)
	}
	t.Logf("%s says: %s", r.Name, line)
	harness.Eventually(t, harness.Timeout, func() error {
		for _, other := range c.Running() {
			for line := range strings.Lines(other.Stderr.String()) {
				if strings.Contains(line, "name="+r.Name) && saysCopy.MatchString(line) {
					return nil
				}
			}
		}
		return fmt.Errorf("no other replica has said why %s is refused", r.Name)
	})
}

// created creates topics at one replica, and returns when the others have them too.
func created(t *testing.T, c *harness.Cluster, at *harness.Replica, prefix string) []string {
	t.Helper()
	var topics []string
	for i := range 10 {
		topics = append(topics, fmt.Sprintf("%s-%d", prefix, i))
		if err := at.Post("/topic/create?topic=" + topics[i]); err != nil {
			t.Fatal(err)
		}
	}
	harness.Eventually(t, harness.Timeout, func() error { return c.HasTopics(topics...) })
	return topics
}

// TestOlderCopy starts a replica from a copy of its data path that lacks acknowledged changes. The copy is refused, the
// others continue, and the replica can join again with an empty data path.
func TestOlderCopy(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	r1, r2, r3 := c.Replicas[0], c.Replicas[1], c.Replicas[2]
	created(t, c, r1, "before")
	c.StopAll(t, r2)
	older := copyData(t, r2)
	c.StartAll(t, r2)
	topics := created(t, c, r2, "since")
	for _, leader := range []*harness.Replica{r1, r3} {
		(&harness.Cluster{Replicas: []*harness.Replica{r1, r3}}).WaitForLeader(t)
		if !r2.HasExited() {
			c.MakeLeader(t, leader)
			c.StopAll(t, r2)
		}
		restore(t, r2, older)
		r2.Launch(t)
		refusesCopy(t, c, r2)
	}
	recoverable(t, r2) // also when no other data is left
	topics = append(topics, created(t, c, r1, "without")...)
	c.WaitConverged(t)
	if err := os.RemoveAll(r2.DataPath); err != nil {
		t.Fatal(err)
	}
	c.StartAll(t, r2)
	harness.Eventually(t, harness.ClusterTimeout, func() error { return isVoter(c, "r2") })
	if err := c.HasTopics(topics...); err != nil {
		t.Error(err)
	}
}

// TestCopyOfLiveReplica starts a copy of a running replica's data path at other addresses, under traffic. The running
// replica continues, and no consumer misses a producer.
func TestCopyOfLiveReplica(t *testing.T) {
	t.Parallel()
	w := newClientCluster(t, harness.NewCluster(t, 3), 3)
	var all []string
	for _, client := range w.Nsqds {
		all = append(all, client.Key())
	}
	edits := newStorm(t, w.Replicas[0])
	for _, choose := range []func(testing.TB) *harness.Replica{w.Follower, w.WaitForLeader} {
		live := choose(t)
		live.Pause(t)
		copied := copyData(t, live)
		live.Resume(t)
		w.WaitForLeader(t)
		stop := w.WatchLookups(t, "shared", all...)
		clone := &harness.Replica{
			DataPath:   copied,
			CommonArgs: append([]string{"-join", w.JoinList()}, harness.DefaultTimeouts...),
		}
		clone.AssignAddresses(t, live.Name)
		clone.Launch(t)
		refusesCopy(t, w.Cluster, clone)
		harness.Throughout(t, time.Second, func() error { return isVoter(w.Cluster, live.Name) })
		w.RequireAllRunning(t)
		stop()
	}
	edits.stop()
	w.WaitRecovered(t)
	if err := w.HasTopics(edits.created...); err != nil {
		t.Error(err)
	}
}

// TestRefusedCopyStaysRefused restarts a copy many times, as a service manager does, while the original replica is
// paused for a while. A refused copy must not take its place.
func TestRefusedCopyStaysRefused(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	harness.Eventually(t, harness.ClusterTimeout, func() error { return c.HasFormat(harness.NewestFormat) })
	c.WaitConverged(t) // nothing is written from here on, so that the copy has everything
	live := c.Follower(t)
	live.Pause(t)
	copied := copyData(t, live)
	live.Resume(t)
	clone := &harness.Replica{
		DataPath:   copied,
		CommonArgs: append([]string{"-join", c.JoinList()}, harness.DefaultTimeouts...),
	}
	clone.AssignAddresses(t, live.Name)
	clone.Launch(t)
	refusesCopy(t, c, clone)
	live.Pause(t)
	for range 3 {
		clone.Launch(t)
		refusesCopy(t, c, clone)
	}
	live.Resume(t)
	c.WaitConverged(t)
	c.RequireAllRunning(t)
}

// TestDataPathMoves copies a data path and starts the copy while the original is stopped: this moves the replica. A
// later start of the original is refused as a copy.
func TestDataPathMoves(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	first := c.Follower(t)
	i := slices.Index(c.Replicas, first)
	c.StopAll(t, first)
	moved := &harness.Replica{
		DataPath:   copyData(t, first),
		CommonArgs: append([]string{"-join", c.JoinList()}, harness.DefaultTimeouts...),
	}
	moved.AssignAddresses(t, first.Name)
	c.Replicas[i] = moved
	c.StartAll(t, moved)
	topics := created(t, c, moved, "since")
	first.Launch(t)
	refusesCopy(t, c, first)
	c.RequireAllRunning(t)
	if err := c.HasTopics(topics...); err != nil {
		t.Error(err)
	}
}

// TestAllFromCopies starts all replicas from copies of the same moment. They form a cluster, because no replica has
// newer data.
func TestAllFromCopies(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	topics := created(t, c, c.Replicas[0], "before")
	c.StopAll(t, c.Replicas...)
	var copies []string
	for _, r := range c.Replicas {
		copies = append(copies, copyData(t, r))
	}
	c.StartAll(t, c.Replicas...)
	created(t, c, c.Replicas[0], "since")
	c.StopAll(t, c.Replicas...)
	for i, r := range c.Replicas {
		restore(t, r, copies[i])
	}
	c.StartAll(t, c.Replicas...)
	c.RequireAllRunning(t)
	if err := c.HasTopics(topics...); err != nil {
		t.Error(err)
	}
}

// TestHonestRestarts restarts replicas in every way that keeps their data path. None is refused.
func TestHonestRestarts(t *testing.T) {
	t.Parallel()
	w := newClientCluster(t, harness.NewCluster(t, 3), 3)
	edits := newStorm(t, w.Replicas[0])
	for range 3 {
		for _, r := range w.Replicas {
			r.Kill()
			startAgain(t, w, r)
		}
	}
	r := w.Follower(t) // several starts without being ready in between
	for range 5 {
		r.Kill()
		r.Launch(t)
	}
	startAgain(t, w, r)
	edits.stop()
	w.WaitRecovered(t)
	w.StopAll(t, w.Replicas...)
	startAgain(t, w, w.Replicas...)
	kill(t, w.Replicas...)
	startAgain(t, w, w.Replicas...)
	w.WaitRecovered(t)
	if err := w.HasTopics(edits.created...); err != nil {
		t.Error(err)
	}
	for _, r := range w.Replicas {
		if saysCopy.MatchString(r.Stderr.String()) {
			t.Errorf("%s has taken another replica for a copy\n%s", r.Name, r.Stderr.Tail())
		}
	}
}

// startAgain starts replicas that are stopped, or were started just now.
func startAgain(t *testing.T, w *harness.Deployment, replicas ...*harness.Replica) {
	t.Helper()
	for _, r := range replicas {
		if r.HasExited() {
			r.Launch(t)
		}
	}
	w.WaitForLeader(t)
	w.RequireAllRunning(t)
}

// TestMovedReplica restarts one replica at other addresses, while the others know the old ones.
func TestMovedReplica(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	r := c.Follower(t)
	join := c.JoinList()
	for _, stop := range []func(){func() { r.Stop(t, syscall.SIGTERM) }, func() { r.Kill() }} {
		created(t, c, c.Replicas[0], fmt.Sprintf("before-%d", time.Now().UnixNano()))
		stop()
		r.AssignAddresses(t, r.Name)
		r.Args = append(slices.Clone(r.Args), "-join", join)
		c.StartAll(t, r)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { return isVoter(c, r.Name) })
}
