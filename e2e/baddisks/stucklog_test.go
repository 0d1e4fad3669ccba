//go:build linux

package baddisks

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// logReader reads a replica's log from a pipe.
type logReader struct {
	pipe, to *os.File

	mu      sync.Mutex
	held    bool
	resumed *sync.Cond
}

// launchPiped starts a replica whose log goes through a pipe to a logReader.
func launchPiped(t *testing.T, r *harness.Replica) *logReader {
	t.Helper()
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Client.CloseIdleConnections()
	r.Process = harness.StartProcessTo(t, to, nil, r.Name, r.Bin, r.Args...)
	l := &logReader{pipe: from, to: to}
	l.resumed = sync.NewCond(&l.mu)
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
			l.resumed.Wait()
		}
		l.mu.Unlock()
		n, err := l.pipe.Read(buf)
		_, _ = out.Write(buf[:n])
		if err != nil {
			return
		}
	}
}

// hold pauses or resumes the reader.
func (l *logReader) hold(held bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = held
	l.resumed.Broadcast()
}

// full returns an error while the pipe still has room.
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

// logLongLines sends requests that each log about 2 kB. It stops at the first one that fails.
func logLongLines(r *harness.Replica, count int) error {
	c := harness.NewHTTPClient()
	defer c.CloseIdleConnections()
	url := "http://" + r.HTTP + "/ping?" + strings.Repeat("x", 2000)
	for range count {
		if _, err := harness.Request(c, "GET", url, ""); err != nil {
			return err
		}
	}
	return nil
}

// floodLog makes a replica log until the pipe to its reader is full.
func floodLog(t *testing.T, r *harness.Replica, reader *logReader) {
	t.Helper()
	harness.Eventually(t, harness.Timeout, func() error {
		_ = logLongLines(r, 50) // The caller checks whether the replica still responds.
		return reader.full()
	})
}

// pipedCluster starts three replicas whose logs go through pipes.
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

// commitTopics creates ten topics through each running replica, and waits for each to commit.
func commitTopics(t *testing.T, c *harness.Cluster, name string) {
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

// TestStuckLogReader stops reading the leader's log. The cluster must keep committing, even when a
// follower is killed and Raft's main loop logs that. The leader must keep responding, and must exit
// on a signal.
func TestStuckLogReader(t *testing.T) {
	t.Parallel()
	c, readers := pipedCluster(t)
	leader := c.WaitForLeader(t)
	readers[leader].hold(true)
	floodLog(t, leader, readers[leader])
	commitTopics(t, c, "stuck")

	// Do not ask for a follower: on a busy machine, the replica with the stuck log may have become one.
	lost := c.Replicas[slices.IndexFunc(c.Replicas, func(r *harness.Replica) bool { return r != leader })]
	lost.Kill()
	commitTopics(t, c, "alone")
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
		floodLog(t, stuck, readers[stuck])
		start := time.Now()
		if code := stuck.Stop(t, sig); code != 0 {
			t.Errorf("%v: exit code %d", sig, code)
		}
		t.Logf("%v stopped the replica after %s", sig, time.Since(start))
		c.WaitForLeader(t)
		commitTopics(t, c, "after-"+strings.ToLower(unix.SignalName(sig)))
		readers[stuck] = launchPiped(t, stuck)
		c.WaitForLeader(t)
	}
}

// TestLogReaderResumes resumes a stalled reader. Logging must continue, and report that lines were
// dropped.
func TestLogReaderResumes(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	r := harness.NewReplica(t, "r1")
	reader := launchPiped(t, r)
	harness.Eventually(t, harness.Timeout, r.Serving)
	reader.hold(true)
	// This overflows both the pipe and the replica's buffer. It has no deadline, because a busy machine is slow at it.
	if err := logLongLines(r, 1000); err != nil {
		t.Fatal(err)
	}
	floodLog(t, r, reader)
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

// TestLogReaderThatDies closes the read end of every replica's log pipe. No replica may exit
// because of it.
func TestLogReaderThatDies(t *testing.T) {
	t.Parallel()
	c, readers := pipedCluster(t)
	for _, r := range c.Replicas {
		if err := readers[r].pipe.Close(); err != nil {
			t.Fatal(err)
		}
	}
	commitTopics(t, c, "unread")
	for _, r := range c.Replicas {
		if r.HasExited() {
			t.Fatalf("%s exited when its log pipe was closed: %v", r.Name, r.Cmd.ProcessState)
		}
	}
	c.Follower(t).Kill()
	commitTopics(t, c, "alone")
	if code := c.WaitForLeader(t).Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// TestStuckLogAtExit checks that a full stderr pipe delays a failing command's exit only briefly.
func TestStuckLogAtExit(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = from.Close(), to.Close() })
	// Fill the pipe until a write times out.
	for err == nil {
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

// TestSecondSignal checks that a second signal terminates a replica immediately. The graceful
// shutdown after the first one hangs, because reading the auth file blocks on a FIFO.
func TestSecondSignal(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		r := harness.NewReplica(t, "r1")
		fifo := filepath.Join(t.TempDir(), "auth.toml")
		r.Args = append(r.Args, "-auth-file", fifo, "-cluster-tls", "off")
		if err := unix.Mkfifo(fifo, 0o600); err != nil {
			t.Fatal(err)
		}
		r.Launch(t)
		// Until the replica reads the FIFO, one signal stops it cleanly. Opening the other end fails until then.
		harness.Eventually(t, harness.Timeout, func() error {
			writer, err := os.OpenFile(fifo, os.O_WRONLY|unix.O_NONBLOCK, 0)
			if err == nil {
				t.Cleanup(func() { _ = writer.Close() })
			}
			return err
		})
		// Keep signaling, because the kernel merges signals that arrive together.
		harness.Eventually(t, harness.Timeout, func() error {
			if r.HasExited() {
				return nil
			}
			return errors.Join(errors.New("it still runs"), r.Cmd.Process.Signal(sig))
		})
		if code, said := r.WaitExit(t), exitMessages(r.Process); code != 1 || len(said) > 0 {
			t.Errorf("%v twice: exit code %d, final messages %q", sig, code, said)
		}
	}
}

// TestLogOnAFullDisk fills the file system that holds the log file but not the data path. The
// replica must keep working, and must write the buffered lines once there is space.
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
	// Log enough to use up any space in the file's last page.
	for i := range 100 {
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

// exitMessages returns the lines that raftlookupd prints when it exits with an error. Log lines
// have a different prefix.
func exitMessages(p *harness.Process) []string {
	lines := strings.Split(p.Stderr.String(), "\n")
	return slices.DeleteFunc(lines, func(line string) bool { return !strings.HasPrefix(line, "raftlookupd: ") })
}
