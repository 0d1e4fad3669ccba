package harness

import (
	"context"
	"fmt"
	"testing"
	"time"
)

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
	Timeout      = 15 * time.Second // for events that usually take milliseconds, on a busy machine
)

// Poll calls check until it returns nil, and returns its last error when that takes too long.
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

// Eventually fails the test unless check returns nil in time.
func Eventually(t testing.TB, within time.Duration, check func() error) {
	t.Helper()
	if err := Poll(within, check); err != nil {
		t.Fatal(err)
	}
}

// Throughout fails the test when check fails at any time during d.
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
