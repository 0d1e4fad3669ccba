package harness

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
	"github.com/raftlookupd/raftlookupd/testkit/parallel"
)

// Main builds the programs, runs a suite's tests and returns the exit code for TestMain.
// parallelism limits how many tests run at a time, unless -parallel is given. The suite fails if it
// leaks a goroutine.
func Main(m *testing.M, parallelism int) int {
	parallel.Limit(parallelism)
	if err := runSuite(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func runSuite(m *testing.M) error {
	// Tests build several modules, and each must get the dependencies that its own go.mod pins. The
	// variable is inherited by every go command that a test starts, directly or through make.
	if err := os.Setenv("GOWORK", "off"); err != nil {
		return err
	}
	dir, err := netlab.TempDir()
	if err != nil {
		return fmt.Errorf("create a directory for the programs: %w", err)
	}
	defer os.RemoveAll(dir)
	stop := cleanUpOnSignal(dir)
	defer stop()
	if err := buildPrograms(dir); err != nil {
		return err
	}
	if code := m.Run(); code != 0 {
		return fmt.Errorf("the tests exited with code %d", code)
	}
	stop()
	// After losing an nsqd, a go-nsq consumer sleeps for a poll interval, even if it is stopped.
	return goleak.Find(goleak.IgnoreAnyFunction("github.com/nsqio/go-nsq.(*Consumer).onConnClose.func1"))
}

// cleanUpOnSignal installs a signal handler. If the suite is interrupted, the handler removes the
// given directory and this process's network namespaces, and then kills the process. The returned
// function stops the handler and is idempotent.
func cleanUpOnSignal(dir string) (stop func()) {
	signals, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	go func() {
		defer close(done)
		if _, interrupted := <-signals; !interrupted {
			return
		}
		fmt.Fprintln(os.Stderr, "interrupted")
		if err := errors.Join(netlab.RemoveOwn(), os.RemoveAll(dir)); err != nil {
			fmt.Fprintln(os.Stderr, "clean up:", err)
		}
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}()
	return sync.OnceFunc(func() {
		signal.Stop(signals)
		close(signals)
		<-done
	})
}
