package roster

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
)

func TestDecideTakeover(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		state           peers.State
		since           time.Duration
		given, rejected bool
	}{
		"alive":              {peers.Alive, 0, false, true},
		"paused":             {peers.Unreachable, time.Minute, false, false},
		"a quick restart":    {peers.Dead, 2 * time.Second, false, false},
		"may be restarting":  {peers.Dead, takeoverAfter - 1, false, false},
		"dead for some time": {peers.Dead, takeoverAfter, true, false},
	} {
		given, rejected := decideTakeover(peers.Liveness{State: c.state, Since: now.Add(-c.since)}, now)
		if given != c.given || rejected != c.rejected {
			t.Errorf("%s: given %v, refused %v", name, given, rejected)
		}
	}
}
