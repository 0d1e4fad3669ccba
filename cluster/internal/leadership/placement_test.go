package leadership

import (
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
)

func TestTransferLimiter(t *testing.T) {
	start := time.Now()
	p := transferLimiter{minTerm: 3 * time.Second}
	for i, c := range []struct {
		at     time.Duration // seconds
		term   uint64
		choice string
		want   bool
	}{
		{0, 1, "b", false},
		{1, 1, "b", false}, // not the leader for long enough
		{3, 1, "b", true},
		{4, 1, "b", false}, // it failed; too soon again
		{5, 1, "b", false},
		{13, 1, "b", true}, // after 10 s
		{23, 1, "b", false},
		{24, 1, "b", false}, // not after 10 s again
		{33, 1, "b", true},
		{34, 0, "", false},
		{74, 0, "b", false},
		{75, 0, "b", false}, // not the leader
		{80, 5, "b", false}, // another term: the time starts again
		{82, 5, "b", false},
		{83, 5, "c", false}, // not twice the same
		{84, 5, "", false},
		{85, 5, "b", false},
		{86, 5, "b", true},
		{86 + 1300, 6, "b", false},
		{86 + 1310, 6, "b", true}, // long after: as if for the first time
		{86 + 1319, 6, "b", false},
		{86 + 1320, 6, "b", true},
		{86 + 2519, 6, "b", false},
		{86 + 2520, 6, "b", true}, // not long enough after: the pause doubles to 40 s
		{86 + 2559, 6, "b", false},
		{86 + 2559, 6, "b", false},
		{86 + 2560, 6, "b", true},
	} {
		if got := p.step(start.Add(c.at*time.Second), c.term, c.choice); got != c.want {
			t.Errorf("%d: at %d s: %v", i, c.at, got)
		}
	}
}

func TestPlacementClock(t *testing.T) {
	const silent = 30 * time.Second
	start := time.Now()
	var clock placementClock
	for i, c := range []struct {
		at          time.Duration // seconds
		slow, found bool
		want        bool
	}{
		{0, false, false, true}, {1, false, true, false}, {9, false, false, false}, {10, false, false, true},
		// the disk becomes slow, and then there is a choice
		{11, true, false, true}, {12, true, false, false}, {13, true, true, true},
		{22, true, false, false}, {23, true, false, true}, {24, false, true, false},
		{33, false, false, true}, {34, true, false, true},
	} {
		if got := clock.due(start.Add(c.at*time.Second), silent, c.slow, c.found); got != c.want {
			t.Errorf("%d: at %d s: %v", i, c.at, got)
		}
	}
}

// Short timeouts make the leader look for a better one more often, unless each search sends probes in vain.
func TestFruitlessProbesAreRepeatedAtMostOnceASecond(t *testing.T) {
	for name, c := range map[string]struct {
		isolationTimeout time.Duration
		losesProbes      bool
		wantSearches     int32
	}{
		"a voter is down":             {900 * time.Millisecond, false, 120},
		"a link loses probes":         {900 * time.Millisecond, true, 12},
		"the same with long timeouts": {13500 * time.Millisecond, true, 8},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "y", "z")
				l.IsolationTimeout = c.isolationTimeout
				if c.losesProbes {
					l.keepLinks([]string{"z"})
					l.endProbe("z", true)
				} else {
					l.Cuts("z")
				}
				var searches atomic.Int32
				l.Others["y"].Respond = func(*http.Request) any {
					searches.Add(1)
					return report{Reached: []string{"me"}}
				}
				leadertest.During(t, l.watchPlacement, func() {
					time.Sleep(10*time.Second + slowDiskPoll/2)
					searches.Store(0)
					time.Sleep(12 * time.Second)
				})
				if got := searches.Load(); got != c.wantSearches {
					t.Errorf("%d searches in 12 s, want %d", got, c.wantSearches)
				}
			})
		})
	}
}

// The pause after fruitless probes must not delay a hand-over, which has to precede the isolation timeout.
func TestCandidateIsConfirmedQuicklyWhileProbesAreLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.IsolationTimeout = 900 * time.Millisecond
		l.reports("y", report{Reached: []string{"me", "z"}, LastIndex: l.Raft.LastIndex()})
		l.keepLinks([]string{"z"})
		l.endProbe("z", true)
		leadertest.During(t, l.watchPlacement, func() { time.Sleep(l.IsolationTimeout) })
		if leader := l.Terms.Term().Leader; leader != "y" {
			t.Errorf("the leader is %q", leader)
		}
	})
}
