package simulation

import "testing"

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
