//go:build linux

package failover

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// logReader reads a replica's log from a pipe.
type logReader struct {
	pipe, to *os.File

	mu   sync.Mutex
	held bool
	goOn *sync.Cond
}

// launchPiped starts a replica with a reader of its log.
func launchPiped(t *testing.T, r *harness.Replica) *logReader {
	t.Helper()
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Client.CloseIdleConnections()
	r.Process = harness.StartProcessTo(t, to, nil, r.Name, r.Bin, r.Args...)
	l := &logReader{pipe: from, to: to}
	l.goOn = sync.NewCond(&l.mu)
	var wg sync.WaitGroup
	wg.Go(func() { l.read(&r.Process.Stderr) })
	t.Cleanup(func() {
		l.hold(false)
		_, _ = to.Close(), from.Close()
		wg.Wait()
	})
	return l
}

func (l *logReader) read(out *harness.Output) {
	for buf := make([]byte, 4096); ; {
		l.mu.Lock()
		for l.held {
			l.goOn.Wait()
		}
		l.mu.Unlock()
		n, err := l.pipe.Read(buf)
		_, _ = out.Write(buf[:n])
		if err != nil {
			return
		}
	}
}

// hold pauses the reader, or resumes it.
func (l *logReader) hold(held bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = held
	l.goOn.Broadcast()
}

// full returns nil when the pipe is full.
func (l *logReader) full() error {
	raw, err := l.to.SyscallConn()
	if err != nil {
		return err
	}
	var room int
	var failed error
	err = raw.Control(func(fd uintptr) {
		room, failed = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0)
	})
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	if room > 0 {
		return errors.New("there is room in the pipe")
	}
	return nil
}

// chatty sends requests that make long lines in the log, until the log is stuck.
func chatty(t *testing.T, r *harness.Replica, stuck func() error) {
	t.Helper()
	c := harness.NewHTTPClient()
	c.Timeout = time.Second // a replica whose log is stuck may not answer
	defer c.CloseIdleConnections()
	url := "http://" + r.HTTP + "/ping?" + strings.Repeat("x", 2000)
	harness.Eventually(t, harness.Timeout, func() error {
		for range 50 {
			if _, err := harness.Request(c, "GET", url, ""); err != nil {
				break
			}
		}
		return stuck()
	})
}

// pipedCluster starts three replicas with readers of their logs.
func pipedCluster(t *testing.T) (*harness.Cluster, map[*harness.Replica]*logReader) {
	t.Helper()
	c := harness.PrepareCluster(t, 3, "-log-level", "debug")
	readers := make(map[*harness.Replica]*logReader)
	for _, r := range c.Replicas {
		readers[r] = launchPiped(t, r)
	}
	c.WaitForLeader(t)
	return c, readers
}

// commits creates topics at each running replica, one after another, and waits for each commit.
func commits(t *testing.T, c *harness.Cluster, name string) {
	t.Helper()
	start := time.Now()
	for i := range 10 {
		for _, r := range c.Running() {
			harness.Eventually(t, harness.ClusterTimeout, func() error {
				return r.Post(fmt.Sprintf("/topic/create?topic=%s-%d-%s", name, i, r.Name))
			})
			if i == 0 {
				t.Logf("%s: a change at %s is committed after %s", name, r.Name, time.Since(start))
			}
		}
	}
}

// TestStuckLogReader pauses the reader of the leader's log. The cluster must continue, also when a follower is killed
// and Raft's main loop logs that. The leader must answer, and exit after a signal.
func TestStuckLogReader(t *testing.T) {
	t.Parallel()
	c, readers := pipedCluster(t)
	leader := c.WaitForLeader(t)
	readers[leader].hold(true)
	chatty(t, leader, readers[leader].full)
	commits(t, c, "stuck")

	lost := c.Follower(t)
	lost.Kill()
	commits(t, c, "alone")
	for _, path := range []string{"/readyz", "/ping", "/topics", "/cluster/status"} {
		if err := leader.Get(path, nil); err != nil {
			t.Errorf("the replica with the stuck log: %v", err)
		}
	}
	readers[lost] = launchPiped(t, lost)
	c.WaitForLeader(t)
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		stuck := c.WaitForLeader(t)
		readers[stuck].hold(true)
		chatty(t, stuck, readers[stuck].full)
		start := time.Now()
		if code := stuck.Stop(t, sig); code != 0 {
			t.Errorf("%v: exit code %d", sig, code)
		}
		t.Logf("%v ends it after %s", sig, time.Since(start))
		c.WaitForLeader(t)
		commits(t, c, "after-"+strings.ToLower(unix.SignalName(sig)))
		readers[stuck] = launchPiped(t, stuck)
		c.WaitForLeader(t)
	}
}

// TestLogReaderThatGoesOn resumes the reader. The log must continue, and report how many lines were lost.
func TestLogReaderThatGoesOn(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	r := harness.NewReplica(t, "r1")
	reader := launchPiped(t, r)
	harness.Eventually(t, harness.Timeout, r.Serving)
	reader.hold(true)
	asked := 0
	chatty(t, r, func() error {
		if asked++; asked < 20 {
			return errors.New("the buffer of the log is not full yet")
		}
		return reader.full()
	})
	reader.hold(false)
	harness.Eventually(t, harness.Timeout, func() error {
		if !strings.Contains(r.Stderr.String(), "log lines were dropped") {
			return errors.New("the log does not say that lines were dropped")
		}
		return nil
	})
	if code := r.Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code %d", code)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		if !strings.Contains(r.Stderr.String(), "HTTP: closing") {
			return errors.New("the last lines are missing")
		}
		return nil
	})
}

// TestLogReaderThatDies closes the pipes of all logs. No replica may exit because of that.
func TestLogReaderThatDies(t *testing.T) {
	t.Parallel()
	c, readers := pipedCluster(t)
	for _, r := range c.Replicas {
		if err := readers[r].pipe.Close(); err != nil {
			t.Fatal(err)
		}
	}
	commits(t, c, "unread")
	for _, r := range c.Replicas {
		if r.HasExited() {
			t.Fatalf("%s has ended with the reader of its log: %v", r.Name, r.Cmd.ProcessState)
		}
	}
	c.Follower(t).Kill()
	commits(t, c, "alone")
	if code := c.WaitForLeader(t).Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// TestStuckLogAtTheEnd holds that a full pipe delays the exit of a program only for a moment.
func TestStuckLogAtTheEnd(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = from.Close(), to.Close() })
	for err == nil { // until the deadline
		_ = to.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
		_, err = to.Write(make([]byte, 4096))
	}
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		want int
		args []string
	}{
		{2, []string{"-no-such-flag"}},
		{2, []string{"recover"}},
		{1, []string{"healthcheck", "http://" + harness.FreeAddress(t)}},
		{1, []string{"-data-path", file, "-tcp-address", harness.FreeAddress(t), "-http-address",
			harness.FreeAddress(t),
			"-cluster-address", harness.FreeAddress(t), "-gossip-address", harness.FreeAddress(t)}},
	} {
		p := harness.StartProcessTo(t, to, nil, "raftlookupd", harness.Programs.Raftlookupd, c.args...)
		if code := p.WaitExit(t); code != c.want {
			t.Errorf("%v: exit code %d, want %d", c.args, code, c.want)
		}
	}
}

// TestSecondSignal holds that a second signal ends a replica at once. The first stop hangs here, because the data path
// hangs while it is opened.
func TestSecondSignal(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		r := harness.NewReplica(t, "r1")
		if err := os.Mkdir(r.DataPath, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := unix.Mkfifo(filepath.Join(r.DataPath, "replica.json"), 0o600); err != nil {
			t.Fatal(err)
		}
		r.Launch(t)
		harness.Eventually(t, harness.Timeout, func() error {
			if !strings.Contains(r.Stderr.String(), "INFO: raftlookupd v") {
				return errors.New("it has not started")
			}
			return nil
		})
		harness.Eventually(t, harness.Timeout, func() error { // the kernel merges two signals that arrive together
			if r.HasExited() {
				return nil
			}
			return errors.Join(errors.New("it still runs"), r.Cmd.Process.Signal(sig))
		})
		if code, said := r.WaitExit(t), lastWords(r.Process); code != 1 || len(said) > 0 {
			t.Errorf("%v twice: exit code %d, it ends with %q", sig, code, said)
		}
	}
}

// TestLogOnAFullDisk fills the file system with the log, but not that of the data path. The replica must continue, and
// its log too when there is space again.
func TestLogOnAFullDisk(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	dir := filepath.Dir(smallDisk(t))
	r := harness.NewReplica(t, "r1")
	log := filepath.Join(dir, "log")
	launchLogTo(t, r, log)
	harness.Eventually(t, harness.Timeout, r.Serving)
	filler := filepath.Join(dir, "filler")
	fill(t, filler)
	before, err := os.Stat(log)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 { // the last page of the file may have space
		if err := r.Post(fmt.Sprintf("/topic/create?topic=full-%d-%s", i, strings.Repeat("x", 40))); err != nil {
			t.Fatal(err)
		}
	}
	if after, err := os.Stat(log); err != nil || after.Size() > before.Size()+4096 {
		t.Fatalf("the log grows though its disk is full: %v", err)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		text, err := os.ReadFile(log)
		if err != nil || strings.Count(string(text), "topic=full-") != 100 {
			return fmt.Errorf("%d of 100 lines are in the log, error %v",
				strings.Count(string(text), "topic=full-"), err)
		}
		return nil
	})
	if code := r.Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code %d", code)
	}
}
