package e2e

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/raftlog"
	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// trailingLogs is how many entries a leader keeps behind its snapshot. A replica that lacks more entries than these
// gets the snapshot.
const trailingLogs = 20480

// defaultTimes are the defaults of the flags that tests of clusters shorten.
var defaultTimes = []string{"-replica-grace", "60s", "-isolation-timeout", "30s"}

// TestLongAbsence stops replicas until the leader's log no longer has the entries that they lack, so that they get a
// snapshot. They must restart after that as often as they are asked to, also when they are needed for the majority. The
// same holds for a data path that the first release has written.
func TestLongAbsence(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for some 30,000 entries")
	}
	t.Parallel()
	c := prepareCluster(t, 5, defaultTimes...)
	stay, away := c.replicas[:3], c.replicas[3:]
	older, newer := away[0], away[1]
	for _, r := range c.replicas {
		r.bin = release(t, secondRelease) // the first release takes part only with this one
	}
	older.bin = release(t, firstRelease)
	for _, r := range c.replicas {
		r.launch(t)
	}
	c.settle(t)
	c.creates(t, "before")
	c.stopAll(t, away...)
	c.agree(t)
	c.creates(t, "meanwhile") // so that no stopped replica has the newest log
	c.lengthenLog(t, stay...)
	newer.bin = programs.raftlookupd
	c.startAll(t, away...)
	if err := hasSnapshotAt(trailingLogs, away...); err != nil {
		t.Fatalf("not caught up by a snapshot: %v", err)
	}
	older.stop(t, syscall.SIGTERM)
	older.launch(t)
	if code := older.exitCode(t); code != 1 || older.says("log not found") != nil {
		t.Errorf("%s exits with %d: the data path is none that it cannot read", firstRelease, code)
	}
	older.bin = programs.raftlookupd
	older.recoverable(t)
	c.startAll(t, older)
	c.restartsTwice(t, newer)
	c.restartsTwice(t, older)
	c.stopAll(t, c.replicas...)
	for _, r := range away {
		r.recoverable(t)
	}
	for _, r := range stay {
		r.bin = programs.raftlookupd
	}
	c.startAll(t, away[0], away[1], stay[0]) // the majority needs the stopped ones
	c.startAll(t, stay[1:]...)
	if err := c.everywhere(func(l *lookupd) error {
		return errors.Join(l.hasTopic("before"), l.hasTopic("meanwhile"))
	}); err != nil {
		t.Error(err)
	}
}

// lengthenLog gives a majority of replicas a log so long that another replica must get a snapshot. It writes the
// entries while all are down, because a busy machine takes minutes to make so many changes.
func (c *cluster) lengthenLog(t *testing.T, replicas ...*replica) {
	t.Helper()
	c.stopAll(t, replicas...)
	var logs []string
	for _, r := range replicas {
		logs = append(logs, r.data)
	}
	if err := raftlog.Lengthen(3*trailingLogs/2, logs...); err != nil {
		t.Fatal(err)
	}
	c.startAll(t, replicas...)
	eventually(t, clusterPatience, func() error { return hasSnapshotAt(trailingLogs+1000, replicas...) })
}

// creates creates topics at every running replica.
func (c *cluster) creates(t *testing.T, topics ...string) {
	t.Helper()
	for _, r := range c.up() {
		for _, topic := range topics {
			if err := r.post("/topic/create?topic=" + topic); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// stopAll ends replicas one after another, as a service manager does.
func (c *cluster) stopAll(t *testing.T, replicas ...*replica) {
	t.Helper()
	for _, r := range replicas {
		if code := r.stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("%s: exit code %d", r.name, code)
		}
	}
}

// startAll starts replicas, and fails the test when one exits or is not ready soon.
func (c *cluster) startAll(t *testing.T, replicas ...*replica) {
	t.Helper()
	for _, r := range replicas {
		r.launch(t)
	}
	for _, r := range replicas {
		eventually(t, clusterPatience, func() error {
			err := r.serves()
			if errors.Is(err, errExited) {
				t.Fatalf("%s has ended: %s", r.name, r.lastLine())
			}
			return err
		})
	}
	c.agree(t)
}

// lastLine returns the last line that the program wrote.
func (p *process) lastLine() string {
	lines := strings.Split(strings.TrimSpace(p.stderr.String()), "\n")
	return lines[len(lines)-1]
}

// restartsTwice restarts a replica after SIGTERM, and then after SIGKILL.
func (c *cluster) restartsTwice(t *testing.T, r *replica) {
	t.Helper()
	c.stopAll(t, r)
	c.startAll(t, r)
	r.Kill()
	c.startAll(t, r)
}

// recoverable checks with a dry run of raftlookupd recover that a stopped replica can begin a new cluster.
func (r *replica) recoverable(t *testing.T) {
	t.Helper()
	cmd := exec.Command(programs.raftlookupd, "recover", "-data-path", r.data)
	cmd.Env = subprocess.Environ()
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), fmt.Sprintf("makes %s the only replica", r.name)) {
		t.Errorf("recover %s: %v: %s", r.name, err, out)
	}
}
