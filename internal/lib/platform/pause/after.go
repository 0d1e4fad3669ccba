package pause

import (
	"context"
	"sync"
	"time"
)

// steps is the number of ticks into which AfterFunc divides its duration. However long the process
// is paused, the pause uses up at most two of these ticks.
const steps = 10

// AfterFunc is like time.AfterFunc, but does not count time during which the process was paused,
// because the work that is being timed was paused too. The returned function cancels the call of f,
// and is idempotent.
func AfterFunc(d time.Duration, f func()) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		tick := time.Tick(d / steps) // A ticker drops the ticks that it misses.
		for range steps {
			select {
			case <-tick:
			case <-stopped:
				return
			}
		}
		f()
	}()
	return sync.OnceFunc(func() { close(stopped) })
}

// WithTimeout is like context.WithTimeout, but measures d as AfterFunc does. The context has no deadline. Once d
// has passed, it is canceled with the cause context.DeadlineExceeded.
func WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	stop := AfterFunc(d, func() { cancel(context.DeadlineExceeded) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}
