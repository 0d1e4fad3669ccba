package leadership

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
)

// refusing returns a Dialer that connects to all replicas but the given ones.
func refusing(ids ...string) dialFunc {
	return func(id string) (net.Conn, error) {
		if slices.Contains(ids, id) {
			return nil, net.ErrClosed
		}
		c, _ := net.Pipe()
		return c, nil
	}
}

// A leader is inaccessible once connections to that same leader have failed for accessLimit, while
// this process was running.
func TestWhenALeaderIsInaccessible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		f := l.follows(t, "z")
		var a *Access
		var paused time.Time
		l.Paused = func(since time.Time) bool { return paused.After(since) }
		pause := func() {
			time.Sleep(accessLimit)
			paused = time.Now()
		}
		for name, c := range map[string]struct {
			// between runs between two failed connections.
			between func()
			want    string
		}{
			"long enough":  {func() { time.Sleep(accessLimit) }, "z"},
			"too briefly":  {func() { time.Sleep(accessLimit - 1) }, ""},
			"a new leader": {func() { time.Sleep(accessLimit); f.leader.Store("y") }, ""},
			"a pause":      {pause, ""},
			"a pause during the attempt": {func() {
				a.Dialer = dialFunc(func(string) (net.Conn, error) { pause(); return nil, net.ErrClosed })
			}, ""},
		} {
			f.leader.Store("z")
			a = NewAccess(l.Config)
			a.check(t.Context())
			c.between()
			a.check(t.Context())
			if leader, err := a.Closed(); leader != c.want || (err != nil) != (c.want != "") {
				t.Errorf("%s: leader %q, error %v", name, leader, err)
			}
		}
	})
}

// A voter tells another what it knows of the leader that it is asked about, and of no other.
func TestAccessReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "x", "y", "z")
		l.Dialer = refusing("y", "z", "stranger")
		f := l.follows(t, "")
		for name, c := range map[string]struct {
			leader, asked string
			campaigned    time.Duration // campaigned is how long ago it started an election, or 0.
			gone, follows bool
		}{
			"an inaccessible leader":    {leader: "z", asked: "z", gone: true, follows: true},
			"an accessible leader":      {leader: "x", asked: "x", follows: true},
			"a former leader":           {leader: "z", asked: "y", campaigned: 1},
			"no ID":                     {leader: "x"},
			"no leader, cannot connect": {asked: "z", gone: true},
			"no leader, can connect":    {asked: "x"},
			"not a voter":               {asked: "stranger"},
			"it is campaigning":         {asked: "z", campaigned: accessLimit - 1, gone: true, follows: true},
			"it campaigned earlier":     {asked: "z", campaigned: accessLimit, gone: true},
		} {
			f.leader.Store(c.leader)
			a := NewAccess(l.Config)
			a.check(t.Context())
			time.Sleep(accessLimit)
			if c.campaigned > 0 {
				a.campaigned.Store(new(time.Now().Add(-c.campaigned)))
			}
			if r := a.reportOn(t.Context(), c.asked); r.LeaderGone != c.gone || r.Follows != c.follows {
				t.Errorf("%s: gone = %v, follows = %v", name, r.LeaderGone, r.Follows)
			}
		}
	})
}

// Only the best successor starts an election, and only while a majority misses the current leader.
func TestWhoReplacesTheLeader(t *testing.T) {
	gone := report{LeaderGone: true, Follows: true}
	longer := report{LeaderGone: true, Follows: true, LastIndex: 100, LastTerm: 100}
	for name, c := range map[string]struct {
		id   string
		y    report
		next string // next is the leader after the poll.
		want int32
	}{
		"this replica":              {"me", gone, "z", 1},
		"one with a longer log":     {"me", longer, "z", 0},
		"no majority":               {"me", report{Follows: true}, "z", 0},
		"it was replaced meanwhile": {"me", gone, "y", 0},
		"an election is under way":  {"me", gone, "", 0},
		"a non-voter asks nobody":   {"reader", gone, "y", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := leads(t, "y", "z") // z responds, but not as the leader.
			l.ID, l.Dialer = c.id, refusing("z")
			f := l.follows(t, "z")
			s, a := NewSuccession(l.Config), NewAccess(l.Config)
			var asked atomic.Bool
			l.Others["y"].Respond = func(*http.Request) any {
				asked.Store(true)
				f.leader.Store(c.next)
				a.campaigned.Store(new(time.Now()))
				return c.y
			}
			s.Ended("z")
			for why, run := range map[string]func(context.Context) error{"exited": s.Run, "inaccessible": a.Run} {
				f.leader.Store("z")
				leadertest.During(t, func(ctx context.Context) { _ = run(ctx) }, func() { time.Sleep(3 * accessLimit) })
				if n, polled := f.elections.Swap(0), asked.Swap(false); n != c.want || polled != (c.id == "me") {
					t.Errorf("%s, %s: %d elections, polled = %v", name, why, n, polled)
				}
			}
		})
	}
}
