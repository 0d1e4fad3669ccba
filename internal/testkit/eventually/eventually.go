package eventually

import (
	"testing"
	"time"
)

// Pause returns the time until the next look at something that is awaited for so long. It is a
// tenth of that, so that neither the processor nor the test loses much.
func Pause(elapsed time.Duration) time.Duration {
	return min(max(elapsed/10, time.Millisecond), 100*time.Millisecond)
}

// True calls ok again and again until it returns nil. If that takes longer than within, the test fails at once
// with what and the last error. ok is called at least once, always on the caller's goroutine, so it may use t.
func True(t testing.TB, within time.Duration, what string, ok func() error) {
	t.Helper()
	start := time.Now()
	for {
		err := ok()
		if err == nil {
			return
		}
		elapsed := time.Since(start)
		if elapsed >= within {
			t.Fatalf("%s: not within %v: %v", what, within, err)
			return
		}
		time.Sleep(Pause(elapsed))
	}
}
