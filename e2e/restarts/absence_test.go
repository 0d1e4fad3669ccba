package restarts

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/raftlog"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// trailingLogs is the number of entries that a leader keeps behind its snapshot. A replica that is
// further behind receives the snapshot instead.
const trailingLogs = 20480

// TestLongAbsence stops two replicas until the leader has compacted the entries that they lack, so
// that they catch up from a snapshot. They must then survive any number of restarts, even when the
// quorum depends on them.
func TestLongAbsence(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for some 30,000 entries")
	}
	t.Parallel()
	c := harness.PrepareCluster(t, 5, harness.DefaultTimeouts...)
	stay, away := c.Replicas[:3], c.Replicas[3:]
	for _, r := range c.Replicas {
		r.Launch(t)
	}
	c.WaitForLeader(t)
	c.CreateTopics(t, "before")
	c.StopAll(t, away...)
	c.WaitConverged(t)
	// Make sure that the stopped replicas are behind the others.
	c.CreateTopics(t, "meanwhile")
	lengthenLog(t, c, stay...)
	c.StartAll(t, away...)
	if err := harness.HasSnapshotAt(trailingLogs, away...); err != nil {
		t.Fatalf("not caught up by a snapshot: %v", err)
	}
	for _, r := range away {
		restartsTwice(t, c, r)
	}
	c.StopAll(t, c.Replicas...)
	for _, r := range away {
		checkRecoverable(t, r)
	}
	// This quorum depends on the two replicas that were away.
	c.StartAll(t, away[0], away[1], stay[0])
	c.StartAll(t, stay[1:]...)
	if err := c.CheckAll(func(l *harness.Lookupd) error {
		return errors.Join(l.HasTopic("before"), l.HasTopic("meanwhile"))
	}); err != nil {
		t.Error(err)
	}
}

// lengthenLog gives the replicas a log so long that any other replica needs a snapshot. It appends
// the entries offline, because committing that many changes takes minutes on a busy machine.
func lengthenLog(t *testing.T, c *harness.Cluster, replicas ...*harness.Replica) {
	t.Helper()
	c.StopAll(t, replicas...)
	var logs []string
	for _, r := range replicas {
		logs = append(logs, r.DataPath)
	}
	if err := raftlog.Lengthen(3*trailingLogs/2, logs...); err != nil {
		t.Fatal(err)
	}
	for _, r := range replicas {
		r.Launch(t)
	}
	// A replica is ready only once it has applied them all, which takes far longer than an ordinary start.
	harness.Eventually(t, 4*harness.ClusterTimeout, func() error {
		return harness.HasSnapshotAt(trailingLogs+1000, replicas...)
	})
	c.WaitConverged(t)
}

// restartsTwice restarts a replica after SIGTERM, and then after SIGKILL.
func restartsTwice(t *testing.T, c *harness.Cluster, r *harness.Replica) {
	t.Helper()
	c.StopAll(t, r)
	c.StartAll(t, r)
	r.Kill()
	c.StartAll(t, r)
}

// checkRecoverable checks with a dry run of `raftlookupd recover` that a stopped replica could seed
// a new cluster.
func checkRecoverable(t *testing.T, r *harness.Replica) {
	t.Helper()
	cmd := exec.Command(harness.Programs.Raftlookupd, "recover", "-data-path", r.DataPath)
	cmd.Env = subprocess.Environ()
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), fmt.Sprintf("makes %s the only replica", r.Name)) {
		t.Errorf("recover %s: %v: %s", r.Name, err, out)
	}
}
