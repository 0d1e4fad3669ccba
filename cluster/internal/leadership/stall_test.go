package leadership

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/raftleader"
)

func TestStallClock(t *testing.T) {
	var clock stallClock
	for i, c := range []struct {
		committed, last uint64
		want            time.Duration
	}{
		{5, 5, 0},
		{5, 5, 0}, // An idle leader is not stalled.
		{5, 6, 0}, // The entry may be brand new.
		{5, 9, 1},
		{5, 9, 2},
		{6, 9, 0}, // Any commit counts, however long the backlog is.
		{6, 9, 1},
		{9, 9, 0},
	} {
		if got := clock.advance(c.committed, c.last, 1); got != c.want {
			t.Errorf("step %d: stalled for %d, want %d", i, got, c.want)
		}
	}
}

// A request bypasses Raft's transfer only if the leader is stalled because replication fails.
func TestSuccessorOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.followersReachEachOther()
		check := func(when, target, want string) {
			t.Helper()
			if got, ok := l.successorOnRequest(t.Context(), target); got != want || ok != (want != "") {
				t.Errorf("%s: %q, %v; want %q", when, got, ok, want)
			}
		}
		l.stalled.Store(true)
		check("replication does not fail", "", "")
		l.failsToReplicate(t, "y")
		check("to any voter", "", "y")
		check("to a certain voter", "z", "z")
		check("to a stranger", "stranger", "")
		l.stalled.Store(false)
		check("entries commit", "", "")
	})
}

// A stall is blamed on the links unless a full disk explains it.
func TestStallIsReported(t *testing.T) {
	for full, want := range map[bool]int{false: 1, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			l := leads(t, "y", "z")
			l.Coordinator.Raft = raftleader.Follower(t, "me", "me", "y", "z") // It never commits its first entry.
			l.Conditions = new(diag.Conditions)
			l.reports("y", report{DiskFault: full})
			leadertest.During(t, l.watchCommits, func() {
				time.Sleep(stallReported - stallCheck)
				early := l.Conditions.Active()
				time.Sleep(stallRound)
				if got := l.Conditions.Active(); len(early) > 0 || len(got) != want {
					t.Errorf("disk full = %v: reported %+v, and too early %+v", full, got, early)
				}
			})
		})
	}
}
