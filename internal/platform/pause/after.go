package pause

import (
	"sync"
	"time"
)

// steps is the number of parts into which AfterFunc divides its time. A pause counts as two of them at most.
const steps = 10

// AfterFunc calls f on a goroutine of its own once this process has run for d. Time in which it was
// paused does not count, because the work that f limits was paused too. stop prevents the call of
// f. It may be called several times.
func AfterFunc(d time.Duration, f func()) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		tick := time.NewTicker(d / steps) // which drops the ticks of a pause
		defer tick.Stop()
		for range steps {
			select {
			case <-tick.C:
			case <-stopped:
				return
			}
		}
		f()
	}()
	return sync.OnceFunc(func() { close(stopped) })
}
