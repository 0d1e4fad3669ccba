package gossip

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Callers are tried only if the join addresses have led nowhere for a while.
func TestCallersToTry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &Gossip{callers: make(map[string]time.Time)}
		for i := range maxCallers + 1 {
			g.AddCaller(fmt.Sprint(i))
		}
		long := time.Now().Add(-abandonedAfter)
		for _, c := range []struct {
			state ContactState
			since time.Time
			want  int
		}{
			{Absent, long, maxCallers}, {Silent, long, maxCallers}, {Self, time.Now(), maxCallers},
			{Absent, long.Add(1), 0}, {Stalled, long, 0}, {Locked, long, 0}, {Responded, long, 0},
		} {
			if got := g.callersToTry([]Contact{{State: c.state, Since: c.since}}); len(got) != c.want {
				t.Errorf("state %d for %s: %v", c.state, time.Since(c.since), got)
			}
		}
		time.Sleep(callerKept)
		g.AddCaller("3")
		time.Sleep(time.Nanosecond)
		if got := g.callersToTry(nil); !slices.Equal(got, []string{"3"}) {
			t.Errorf("got %v, want the one that called again", got)
		}
	})
}
