package harness

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// Timeout is generous enough, on a busy machine, for events that normally take milliseconds.
const Timeout = 15 * time.Second

// These bound the pause between two checks of a condition.
const (
	pollInterval    = 10 * time.Millisecond
	maxPollInterval = 100 * time.Millisecond
)

// Sleep waits for d, or until ctx is done.
func Sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// pauseAfter waits between two checks, given the start time of the previous check. The longer that
// check took, the longer the pause, so that waiting tests leave the CPU to other tests.
func pauseAfter(began time.Time) {
	Sleep(context.Background(), min(max(5*time.Since(began), pollInterval), maxPollInterval))
}

// Poll calls the check function repeatedly until it returns nil. After the timeout, Poll returns
// the function's last error. The final check always starts after the deadline, so a test does not
// fail merely because it was not scheduled for a while.
func Poll(within time.Duration, check func() error) error {
	for deadline := time.Now().Add(within); ; {
		began := time.Now()
		err := check()
		if err == nil {
			return nil
		}
		if began.After(deadline) {
			return fmt.Errorf("not within %v: %w", within, err)
		}
		pauseAfter(began)
	}
}

// Eventually is like Poll, but fails the test on a timeout.
func Eventually(t testing.TB, within time.Duration, check func() error) {
	t.Helper()
	if err := Poll(within, check); err != nil {
		t.Fatal(err)
	}
}

// Throughout calls the check function repeatedly for the duration d, and at least once. The first
// error fails the test.
func Throughout(t testing.TB, d time.Duration, check func() error) {
	t.Helper()
	for start := time.Now(); ; {
		began := time.Now()
		if err := check(); err != nil {
			t.Fatalf("after %v of %v: %v", time.Since(start), d, err)
		}
		pauseAfter(began)
		if time.Since(start) >= d {
			return
		}
	}
}
