package duties

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// Leadership moves to the named replica, or else to the best one. A rejected request does not move
// it.
func TestTransfer(t *testing.T) {
	for name, c := range map[string]struct {
		to     string
		before func(*testing.T, *leading)
		leads  string
		err    string
	}{
		"to one": {to: "y", leads: "y"},
		"to the best": {
			before: func(_ *testing.T, l *leading) { l.others["y"].stats.WriteMS = storage.SlowWrite.Milliseconds() },
			leads:  "z",
		},
		"to the leader":   {to: "me", leads: "me"},
		"to nobody known": {to: "?", leads: "me", err: "no replica in this cluster is called ?"},
		"to a non-voter": {
			to:     "new",
			before: func(t *testing.T, l *leading) { l.newcomer(t, "new"); l.addNonvoter(t, "new") },
			leads:  "me",
			err:    "does not vote",
		},
		"to one that is off": {
			to:     "y",
			before: func(_ *testing.T, l *leading) { l.cuts("y") },
			leads:  "me",
			err:    "replica y is not responding",
		},
		"to one far behind": {
			to: "y",
			before: func(t *testing.T, l *leading) {
				l.others["y"].Disconnect(l.raft)
				for range healthyLag + 1 {
					l.raft.Apply([]byte("entry"), time.Minute)
				}
				l.settle(t)
			},
			leads: "me",
			err:   "entries behind",
		},
		"while all are off": {
			before: func(_ *testing.T, l *leading) {
				delete(l.others, "y")
				delete(l.others, "z")
			},
			leads: "me",
			err:   "no other voter is responding",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "y", "z")
				if c.before != nil {
					c.before(t, l)
				}
				leader, err := l.Transfer(t.Context(), c.to)
				if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) ||
					err == nil && leader != c.leads || l.leadership.Term().Leader != c.leads {
					t.Errorf("got %q, error %v, leader %q; want %q, error %q",
						leader, err, l.leadership.Term().Leader, c.leads, c.err)
				}
			})
		})
	}
}

// addNonvoter adds a replica to the cluster as a non-voter.
func (l *leading) addNonvoter(t *testing.T, id string) {
	t.Helper()
	if err := l.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, time.Minute).Error(); err != nil {
		t.Fatal(err)
	}
}

// A leader that shuts down hands over if another voter responds. On a follower, HandOver does
// nothing.
func TestHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "z")
		z := l.others["z"]
		delete(l.others, "z")
		if l.HandOver(); !l.leadership.Term().Own {
			t.Error("gave up leadership although the other voter does not respond")
		}
		l.others["z"] = z
		for range 2 { // The second call runs on a follower.
			l.HandOver()
			if term, _ := l.leadership.Await(t.Context(), (*servers.Term).HasLeader); term.Leader != "z" {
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
				l.others["y"].reach = reachAnswer{Reached: c.reach, LastIndex: l.raft.LastIndex()}
				if c.off {
					l.cuts("z")
				}
				if got, why := l.BetterPlaced(t.Context(), l.leadership.Term().Number, silent); got != c.want ||
					(why == "") != (c.want == "") {
					t.Errorf("%q, %s; want %q", got, why, c.want)
				}
				during(t, l.watchPlacement, func() { time.Sleep(20 * time.Second) })
				if moved := l.leadership.Term().Leader == "y"; moved != (c.want == "y") {
					t.Errorf("unexpected leader %q", l.leadership.Term().Leader)
				}
			})
		})
	}
}

// A voter reports which of the voters in the leader's query it can reach.
func TestServeReach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "x", "y", "z")
		l.newcomer(t, "new")
		l.addNonvoter(t, "new")
		l.cuts("z")
		w := httptest.NewRecorder()
		l.ServeReach(w, httptest.NewRequest("GET", ReachPath+"?ids=me,x,y,y,z,new,unknown", nil))
		var a reachAnswer
		if err := json.Unmarshal(w.Body.Bytes(), &a); err != nil {
			t.Fatal(err)
		}
		if slices.Sort(a.Reached); !slices.Equal(a.Reached, []string{"x", "y"}) || len(a.TripsMS) != 2 ||
			a.LastIndex != l.raft.LastIndex() {
			t.Errorf("%+v", a)
		}
	})
}

// slowLog is a log whose writes take longer than storage.SlowWrite.
type slowLog struct{ raft.LogStore }

func (slowLog) StoreLogs([]*raft.Log) error {
	await.Sleep(context.Background(), 2*storage.SlowWrite)
	return nil
}

// As soon as the leader's disk becomes slow, it tells a much faster voter to start an election.
func TestSlowLeaderStandsAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		dialed := l.dialer.(refusingDialer)
		for id, other := range map[string]string{"y": "z", "z": "y"} {
			l.others[id].reach = reachAnswer{
				Reached:   []string{"me", other},
				LastIndex: l.raft.LastIndex(),
				TripsMS:   map[string]int64{"me": 1, other: 1},
			}
		}
		during(t, l.watchPlacement, func() {
			time.Sleep(2 * slowDiskPoll)
			l.disk.Limit = time.Hour
			log := storage.WatchedLog{LogStore: slowLog{}, DiskWatch: l.disk}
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
	})
}

// A term is established once one of its entries commits, but not if the term ends first.
func TestEstablish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		term := l.leadership.Term()
		if _, is := term.Established(); is {
			t.Error("established before a commit")
		}
		done := l.establish(t.Context(), term)
		if _, is := term.Established(); !is || !done {
			t.Errorf("after a commit: established = %v, result = %v; want both true", is, done)
		}
		term.Suspend()
		l.cuts("y")
		l.cuts("z")
		if l.establish(t.Context(), term) {
			t.Error("established without a majority")
		}
		if _, is := term.Established(); is {
			t.Error("the term is still established after leadership was lost")
		}
	})
}
