package leadership

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/health"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// A leader that shuts down hands over if another voter responds. On a follower, HandOver does
// nothing.
func TestHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "z")
		z := l.Others["z"]
		delete(l.Others, "z")
		if l.HandOver(); !l.Terms.Term().Own {
			t.Error("gave up leadership although the other voter does not respond")
		}
		l.Others["z"] = z
		for range 2 { // The second call runs on a follower.
			l.HandOver()
			if term, _ := l.Terms.Await(t.Context(), (*servers.Term).HasLeader); term.Leader != "z" {
				t.Errorf("%+v", term)
			}
		}
	})
}

// A leader yields to a voter that has better connectivity, or that commits much faster.
func TestBetterPlaced(t *testing.T) {
	silent := 5 * time.Second
	for name, c := range map[string]struct {
		off   bool // off partitions z from the leader.
		reach []string
		want  string
	}{
		"it reaches all":                {false, []string{"me", "z"}, ""},
		"y reaches one more":            {true, []string{"me", "z"}, "y"},
		"y does not reach that one too": {true, []string{"me"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "y", "z")
				l.reports("y", report{Reached: c.reach, LastIndex: l.Raft.LastIndex()})
				if c.off {
					l.Cuts("z")
				}
				if got, why := l.BetterPlaced(t.Context(), l.Terms.Term().Number, silent); got != c.want ||
					(why == "") != (c.want == "") {
					t.Errorf("%q, %s; want %q", got, why, c.want)
				}
				leadertest.During(t, l.watchPlacement, func() { time.Sleep(20 * time.Second) })
				if moved := l.Terms.Term().Leader == "y"; moved != (c.want == "y") {
					t.Errorf("unexpected leader %q", l.Terms.Term().Leader)
				}
			})
		})
	}
}

// A voter reports which of the voters in the leader's query it can reach.
func TestServeReach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "x", "y", "z")
		l.Newcomer(t, "new")
		l.AddNonvoter(t, "new")
		l.Cuts("z")
		w := httptest.NewRecorder()
		l.ServeReach(w, httptest.NewRequest("GET", ReachPath+"?ids=me,x,y,y,z,new,unknown", nil))
		var a report
		if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil {
			t.Fatal(err)
		}
		if slices.Sort(a.Reached); !slices.Equal(a.Reached, []string{"x", "y"}) || len(a.TripsMS) != 2 ||
			a.LastIndex != l.Raft.LastIndex() {
			t.Errorf("%+v", a)
		}
		for probe, want := range map[any]int{0: 200, rpc.MaxProbe: 200, rpc.MaxProbe + 1: 400, -1: 400, "x": 400} {
			w := httptest.NewRecorder()
			l.ServeReach(w, httptest.NewRequest("GET", fmt.Sprint(ReachPath+"?probe=", probe), nil))
			if w.Code != want {
				t.Errorf("a probe of %v bytes: status %d, want %d", probe, w.Code, want)
			}
		}
	})
}

// slowLog is a log whose writes take longer than health.SlowWrite.
type slowLog struct{ raft.LogStore }

func (slowLog) StoreLogs([]*raft.Log) error {
	await.Sleep(context.Background(), 2*health.SlowWrite)
	return nil
}

// As soon as the leader's disk becomes slow, it tells a much faster voter to start an election.
func TestSlowLeaderStandsAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		dialed := l.Dialed
		l.followersReachEachOther()
		leadertest.During(t, l.watchPlacement, func() {
			time.Sleep(2 * slowDiskPoll)
			log := storage.WatchedLog{LogStore: slowLog{}, DiskWatch: l.Disk}
			for range 2 {
				if len(dialed) > 0 {
					t.Error("a fast disk or a single slow write triggered a leadership transfer")
				}
				if err := log.StoreLogs([]*raft.Log{{Index: 9}}); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(3 * slowDiskPoll)
			if len(dialed) != 1 || <-dialed != "y" {
				t.Error("voter y was not dialed")
			}
		})
		// A voter that lacks entries would depose the leader without winning the election.
		bypasses := l.failsToReplicate(t, "y")
		leadertest.During(t, l.watchPlacement, func() { time.Sleep(2 * transferPauseMin) })
		if l.limiter.pause <= transferPauseMin || bypasses.Load() > 0 {
			t.Errorf("%d hand-overs bypassed Raft, and the backoff is %s", bypasses.Load(), l.limiter.pause)
		}
	})
}
