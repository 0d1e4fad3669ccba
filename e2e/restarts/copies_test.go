package restarts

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

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// copyMessage matches what either side logs about a replica that was started from a copied data
// path.
var copyMessage = regexp.MustCompile(`\b(copy|copied)\b`)

// copyData copies the data path of a stopped or paused replica, as a backup or a VM snapshot would.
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

// expectCopyRejected waits for a replica that was started from a copy to exit with a one-line
// error. Another replica must have logged the reason.
func expectCopyRejected(t *testing.T, c *harness.Cluster, r *harness.Replica) {
	t.Helper()
	select {
	case <-r.Exited:
	case <-time.After(harness.ClusterTimeout):
		t.Fatalf("%s keeps running from a copy of its data path\n%s", r.Name, r.Stderr.Tail())
	}
	line := r.LastLine()
	if code := r.WaitExit(t); code != 1 || !strings.HasPrefix(line, "raftlookupd: ") || !copyMessage.MatchString(line) {
		t.Errorf("%s: exit code %d, the last line is %q", r.Name, code, line)
	}
	t.Logf("%s says: %s", r.Name, line)
	harness.Eventually(t, harness.Timeout, func() error {
		for _, other := range c.Running() {
			for line := range strings.Lines(other.Stderr.String()) {
				if strings.Contains(line, "name="+r.Name) && copyMessage.MatchString(line) {
					return nil
				}
			}
		}
		return fmt.Errorf("no other replica has logged why %s was rejected", r.Name)
	})
}

// createTopics creates ten topics through one replica, and waits until all replicas list them.
func createTopics(t *testing.T, c *harness.Cluster, at *harness.Replica, prefix string) []string {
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

// TestOlderCopy starts a replica from a copy of its data path that lacks acknowledged changes. The
// copy is rejected, the cluster continues, and the replica can rejoin with an empty data path.
func TestOlderCopy(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	r1, r2, r3 := c.Replicas[0], c.Replicas[1], c.Replicas[2]
	createTopics(t, c, r1, "before")
	c.StopAll(t, r2)
	older := copyData(t, r2)
	c.StartAll(t, r2)
	topics := createTopics(t, c, r2, "since")
	for _, leader := range []*harness.Replica{r1, r3} {
		(&harness.Cluster{Replicas: []*harness.Replica{r1, r3}}).WaitForLeader(t)
		if !r2.HasExited() {
			c.MakeLeader(t, leader)
			c.StopAll(t, r2)
		}
		restore(t, r2, older)
		r2.Launch(t)
		expectCopyRejected(t, c, r2)
	}
	// A rejected copy must remain usable for recovery, in case no other data is left.
	checkRecoverable(t, r2)
	topics = append(topics, createTopics(t, c, r1, "without")...)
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

// TestRestartsAreNotMistakenForCopies restarts replicas in every way that keeps their data paths.
// None may be rejected.
func TestRestartsAreNotMistakenForCopies(t *testing.T) {
	t.Parallel()
	w := newDeployment(t, harness.NewCluster(t, 3), 3)
	edits := startTopicCreator(t, w.Replicas[0])
	for range 3 {
		for _, r := range w.Replicas {
			r.Kill()
			startAgain(t, w, r)
		}
	}
	// Restart one replica several times without letting it become ready.
	r := w.Follower(t)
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
		if copyMessage.MatchString(r.Stderr.String()) {
			t.Errorf("%s mistook another replica for a copy\n%s", r.Name, r.Stderr.Tail())
		}
	}
}

// startAgain launches those replicas that have exited, and waits until the cluster has a leader.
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

// TestMovedReplica restarts one replica at new addresses while the others still have the old ones.
func TestMovedReplica(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	r := c.Follower(t)
	join := c.JoinList()
	for _, stop := range []func(){func() { r.Stop(t, syscall.SIGTERM) }, func() { r.Kill() }} {
		createTopics(t, c, c.Replicas[0], fmt.Sprintf("before-%d", time.Now().UnixNano()))
		stop()
		r.AssignAddresses(t, r.Name)
		r.Args = append(slices.Clone(r.Args), "-join", join)
		c.StartAll(t, r)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { return isVoter(c, r.Name) })
}
