//go:build unix

package pause

import (
	"context"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// A stopped process detects the pause after SIGCONT, whichever of its goroutines runs first. Many
// goroutines call Since all the time. None may get false once the clock has jumped.
func TestStoppedProcess(t *testing.T) {
	if os.Getenv("PAUSE_TEST_CHILD") != "" {
		child()
	}
	for range 3 {
		cmd := exec.Command(os.Args[0], "-test.run=^TestStoppedProcess$")
		cmd.Env = append(os.Environ(), "PAUSE_TEST_CHILD=1")
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Process.Kill() })
		ready := make([]byte, 1)
		if _, err := out.Read(ready); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Process.Signal(syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		stopped := time.Now()
		eventually.True(t, 30*time.Second, "stopped for a while", func() error {
			if time.Since(stopped) < 2*Limit {
				return strconv.ErrRange
			}
			return nil
		})
		if err := cmd.Process.Signal(syscall.SIGCONT); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("the stopped process: %v (3: a pause was not seen)", err)
		}
	}
}

// child exits with 0 if each of its goroutines has detected the pause that the clock shows.
func child() {
	w := New(host.Host{}, nil)
	go func() { _ = w.Run(context.Background()) }()
	var all, running sync.WaitGroup
	for range 20 {
		running.Add(1)
		all.Go(func() {
			t := time.NewTicker(time.Millisecond)
			defer t.Stop()
			last := time.Now()
			running.Done()
			for range t.C {
				now := time.Now()
				// A gap longer than Limit plus a beat must contain a pause, whenever the last beat
				// was.
				if gap := now.Sub(last); gap > Limit+beat {
					if !w.Since(last) {
						os.Exit(3)
					}
					return
				}
				last = now
			}
		})
	}
	running.Wait()
	_, _ = os.Stdout.WriteString("x")
	all.Wait()
	os.Exit(0)
}

// longPause is both the timeout and the length of the pause.
const longPause = 2 * time.Second

// TestTimeoutOfAStoppedProcess stops a process that has just called WithTimeout. The pause must not count.
func TestTimeoutOfAStoppedProcess(t *testing.T) {
	if os.Getenv("PAUSE_TEST_CHILD") != "" {
		stopMyself()
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestTimeoutOfAStoppedProcess$")
	cmd.Env = append(os.Environ(), "PAUSE_TEST_CHILD=1")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(cmd.Process.Pid, &status, syscall.WUNTRACED, nil); err != nil || !status.Stopped() {
		t.Fatalf("the process has not stopped: %v, %v", status, err)
	}
	stopped := time.Now()
	eventually.True(t, 30*time.Second, "stopped for long", func() error {
		if time.Since(stopped) < longPause {
			return strconv.ErrRange
		}
		return nil
	})
	if err := cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("the stopped process: %v (3: the pause counted)", err)
	}
}

// stopMyself pauses this process, and exits with 0 if most of the timeout still passes
// after it resumes.
func stopMyself() {
	ctx, _ := WithTimeout(context.Background(), longPause)
	if err := syscall.Kill(os.Getpid(), syscall.SIGSTOP); err != nil {
		os.Exit(4)
	}
	resumed := time.Now()
	<-ctx.Done()
	if time.Since(resumed) < longPause/4 {
		os.Exit(3)
	}
	os.Exit(0)
}
