package simulation

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestIsStuck(t *testing.T) {
	const (
		sleeping = "goroutine 7 [sleep (durable), synctest bubble 1]:"
		locking  = "goroutine 8 [sync.Mutex.Lock, synctest bubble 1]:"
		running  = "goroutine 9 [runnable, synctest bubble 1]:"
	)
	for _, c := range []struct {
		stacks []string
		want   bool
	}{
		{[]string{sleeping}, false},
		{[]string{sleeping, locking}, true},
		{[]string{running, locking}, false},
	} {
		if got := isStuck(c.stacks); got != c.want {
			t.Errorf("isStuck(%q) = %t, want %t", c.stacks, got, c.want)
		}
	}
}

// The lock's holder is outside the bubble, like a goroutine that assists the garbage collector.
func TestWatchdogWaitsForUnseenHolder(t *testing.T) {
	var d watchdog
	var mu sync.Mutex
	var bubble sync.WaitGroup
	defer bubble.Wait()
	mu.Lock()
	defer mu.Unlock()
	bubble.Go(func() {
		synctest.Test(t, func(*testing.T) {
			defer d.beat()()
			mu.Lock()
		})
	})
	for !isStuck(d.goroutines()) {
		time.Sleep(time.Millisecond)
	}
	// A bubble of its own makes the watchdog's checks take no real time.
	synctest.Test(t, func(t *testing.T) {
		done := make(chan struct{})
		time.AfterFunc(20*checkInterval, func() { close(done) })
		if err := d.watch(done, blockedChecks); err != nil {
			t.Error(err)
		}
	})
}
