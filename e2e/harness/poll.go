package harness

import (
	"context"
	"fmt"
	"testing"
	"time"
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

const (
	pollInterval = 10 * time.Millisecond
	// Timeout is generous enough, on a busy machine, for events that normally take milliseconds.
	Timeout = 15 * time.Second
)

// Poll calls check until it returns nil. After the timeout within, it returns check's last error.
func Poll(within time.Duration, check func() error) error {
	deadline := time.NewTimer(within)
	defer deadline.Stop()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-deadline.C:
			return fmt.Errorf("not within %v: %w", within, err)
		}
	}
}

// Eventually is like Poll, but fails the test on a timeout.
func Eventually(t testing.TB, within time.Duration, check func() error) {
	t.Helper()
	if err := Poll(within, check); err != nil {
		t.Fatal(err)
	}
}

// Throughout calls check repeatedly for d, and fails the test on its first error.
func Throughout(t testing.TB, d time.Duration, check func() error) {
	t.Helper()
	end := time.NewTimer(d)
	defer end.Stop()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for start := time.Now(); ; {
		if err := check(); err != nil {
			t.Fatalf("after %v of %v: %v", time.Since(start), d, err)
		}
		select {
		case <-tick.C:
		case <-end.C:
			return
		}
	}
}
