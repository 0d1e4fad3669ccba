package simulation

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Result is the outcome of a simulation.
type Result struct {
	// Failures is empty if the simulation passed.
	Failures []string
	// Log interleaves the test's actions with the output of every replica. Each line starts with the virtual time.
	Log string
}

// Run calls body with an empty world inside a new synctest bubble, and afterwards stops whatever is still running. If
// anything has failed, it prints the complete log and fails the test.
//
// The seed fixes the network's random draws and World.Rand. It does not fix the goroutine schedule or the libraries'
// own randomness, so a failure may take several runs to recur.
func Run(t *testing.T, seed uint64, body func(*World)) {
	t.Helper()
	report(t, seed, Try(t, seed, body))
}

// RunAt is like Run, but the virtual clock starts at the given time instead of in the year 2000.
func RunAt(t *testing.T, start time.Time, body func(*World)) {
	t.Helper()
	const seed = 1
	report(t, seed, try(t, seed, start, blockedChecks, body))
}

// report fails the test if the simulation has failed.
func report(t *testing.T, seed uint64, result Result) {
	t.Helper()
	if len(result.Failures) == 0 && !t.Failed() {
		return
	}
	t.Logf("log of seed %d:\n%s", seed, result.Log)
	for _, failure := range result.Failures {
		t.Error(failure)
	}
	t.FailNow()
}

// Try is like Run, but returns the outcome instead of failing the test. A search uses it to rerun variants of a failing
// schedule.
func Try(t *testing.T, seed uint64, body func(*World)) Result {
	t.Helper()
	return try(t, seed, time.Time{}, blockedChecks, body)
}

// try is Try with a watchdog that gives up on a blocked bubble after the given number of checks.
func try(t *testing.T, seed uint64, start time.Time, patience int, body func(*World)) Result {
	t.Helper()
	dir, err := tempDir()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()

	var (
		log      record
		watchdog watchdog
	)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			// synctest.Test panics if goroutines are still blocked when the simulation is over.
			if p := recover(); p != nil && !onlyAbandonedFutures(watchdog.goroutines()) {
				log.fail(fmt.Sprintf("%v\n\n%s", p, watchdog.describeGoroutines()))
			}
		}()
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(start))
			defer watchdog.beat()()
			w := newWorld(t, seed, dir, &log)
			w.call(func() { body(w) })
			w.call(w.close)
		})
	}()
	if err := watchdog.watch(done, patience); err != nil {
		// The goroutines of a synctest bubble cannot be killed, so they are leaked.
		log.fail(err.Error())
	}
	return log.result()
}

// onlyAbandonedFutures reports whether all of the given goroutine stacks are waiting for a hashicorp/raft future
// whose caller has given up. Such goroutines are expected: the library never completes a request that is still
// queued at shutdown, and waiting for a future cannot be canceled.
func onlyAbandonedFutures(stacks []string) bool {
	return len(stacks) > 0 && !slices.ContainsFunc(stacks, func(stack string) bool {
		return !strings.Contains(stack, "raft.(*deferError).Error") || !strings.Contains(stack, "await.Future.func")
	})
}

// tempDir creates a directory in memory if the machine offers that, because syncs to a disk would dominate the run
// time.
func tempDir() (string, error) {
	dir, inMemory := os.MkdirTemp("/dev/shm", "raftlookupd-simulation-")
	if inMemory == nil {
		return dir, nil
	}
	dir, err := os.MkdirTemp("", "raftlookupd-simulation-")
	if err != nil {
		return "", errors.Join(inMemory, err)
	}
	return dir, nil
}
