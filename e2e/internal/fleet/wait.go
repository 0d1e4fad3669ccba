package fleet

import (
	"context"
	"fmt"
	"time"
)

// Interval is the polling interval of Until, and the minimum polling interval of a Watcher.
const Interval = 20 * time.Millisecond

// Hold waits for d. It returns ctx's error if ctx is done first.
func Hold(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Until calls the check function repeatedly until it returns nil, and returns how long that took.
// If the timeout expires first, Until also returns the last error from the check function.
func Until(ctx context.Context, within time.Duration, check func() error) (time.Duration, error) {
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	tick := time.NewTicker(Interval)
	defer tick.Stop()
	for {
		err := check()
		if err == nil {
			return time.Since(start), nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return time.Since(start), fmt.Errorf("not within %v: %w", within, err)
		}
	}
}
