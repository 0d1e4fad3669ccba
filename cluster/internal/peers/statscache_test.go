package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func said(clock int64) Stats {
	return Stats{ID: "c", Report: diag.Report{ClockMS: clock}}
}

// The Stats of a replica that stops responding stay current for statsMaxAge, whether they arrived
// directly or were relayed.
func TestStatsCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a, b statsCache
		lately := func(want int64) {
			t.Helper()
			if got := a.recent("c").Report.ClockMS; got != want {
				t.Errorf("the clock is %d, want %d", got, want)
			}
		}
		lately(0)
		a.store("c", said(1000), nil)
		time.Sleep(time.Second)
		b.store("c", said(2000), nil)
		cut := time.Now()
		time.Sleep(time.Second)
		lately(3000)
		a.store("b", Stats{ID: "b", About: b.directStats([]string{"c", "d"})}, []string{"c", "d"})
		if a.relayedContactSince("c", cut) || !a.relayedContactSince("c", cut.Add(-1)) {
			t.Error("b must count as having heard from c at the time of the partition, and not later")
		}
		time.Sleep(statsMaxAge - time.Second - time.Millisecond)
		lately(2000 + statsMaxAge.Milliseconds() - 1)
		a.store("b", Stats{ID: "b", About: b.directStats([]string{"c"})}, []string{"c"}) // This response is no newer.
		time.Sleep(time.Millisecond)
		lately(0)
		if about := b.directStats([]string{"c"}); len(about) > 0 || a.last("c").Report.ClockMS != 1000 {
			t.Errorf("b relays %+v, and a has cached %+v", about, a.last("c"))
		}
	})
}

// Relayed Stats are cached only if this replica asked for them.
func TestStatsCacheIgnoresUnrequestedStats(t *testing.T) {
	var h statsCache
	h.store("b", Stats{ID: "b", About: map[string]Stats{"c": {ID: "c"}, "x": {ID: "x"}}}, []string{"c"})
	if h.recent("c").ID != "c" || h.recent("x").ID != "" {
		t.Errorf("%+v", h.relayed)
	}
}

// A peer that has stopped trusting this replica omits its report from its Stats. The cache must
// still remember the peer's data path.
func TestStatsCacheKeepsTheDataPath(t *testing.T) {
	var h statsCache
	h.store("c", Stats{ID: "c", Report: diag.Report{DataPath: "/data"}}, nil)
	if got := h.store("c", Stats{ID: "c"}, nil); got.Report.DataPath != "/data" {
		t.Errorf("%+v", got)
	}
}

func TestStatsCacheForgetsUnlistedReplicas(t *testing.T) {
	var h statsCache
	h.store("b", Stats{ID: "b", About: map[string]Stats{"c": {ID: "c"}}}, []string{"c"})
	h.store("c", Stats{ID: "c"}, nil)
	h.retain([]string{"b"})
	if h.last("b").ID != "b" || len(h.direct) != 1 || len(h.relayed) != 0 {
		t.Errorf("direct stats %v, relayed stats %v; want only b", h.direct, h.relayed)
	}
}
