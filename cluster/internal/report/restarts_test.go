package report

import (
	"testing"
	"time"
)

func TestRestartLoops(t *testing.T) {
	for name, c := range map[string]struct {
		looks    int
		gap      time.Duration
		perLook  uint64
		wantLoop bool
	}{
		"OOM-killed every second":  {looks: 6, gap: 2 * time.Second, perLook: 2, wantLoop: true},
		"killed every two minutes": {looks: 6, gap: 2 * time.Minute, perLook: 1, wantLoop: true},
		"four rolling restarts":    {looks: 5, gap: 10 * time.Second, perLook: 1},
		"restarted every hour":     {looks: 20, gap: time.Hour, perLook: 1},
		"back after failed starts": {looks: 2, gap: time.Minute, perLook: 100},
	} {
		t.Run(name, func(t *testing.T) {
			var tracker restartTracker
			now := begun
			numbers := map[string]uint64{"r2": 7}
			loops := tracker.observe(now, numbers)
			for range c.looks - 1 {
				now = now.Add(c.gap)
				numbers["r2"] += c.perLook
				loops = tracker.observe(now, numbers)
			}
			if _, got := loops["r2"]; got != c.wantLoop {
				t.Errorf("loops: %+v", loops)
			}
			if loops = tracker.observe(now.Add(max(minStableUptime, 2*c.gap)), numbers); len(loops) > 0 {
				t.Errorf("restart loops after the replica has stayed up: %+v", loops)
			}
		})
	}
}
