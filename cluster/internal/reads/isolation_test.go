package reads

import (
	"testing"
	"time"
)

func TestIsConnected(t *testing.T) {
	for name, c := range map[string]struct {
		known, itself        bool
		responded, isolation time.Duration
		want                 bool
	}{
		"no leader":                        {false, false, 0, time.Minute, false},
		"it is the leader":                 {true, true, -1, time.Minute, true},
		"the leader has never answered":    {true, false, -1, time.Minute, false},
		"it has just answered":             {true, false, 0, time.Minute, true},
		"it has answered in time":          {true, false, maxLeaderSilence, time.Minute, true},
		"it has not answered for too long": {true, false, maxLeaderSilence + 1, time.Minute, false},
		"half a short isolation timeout":   {true, false, 100, 200, true},
		"more than half of it":             {true, false, 101, 200, false},
	} {
		if got := isConnected(c.known, c.itself, c.responded, c.isolation); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
