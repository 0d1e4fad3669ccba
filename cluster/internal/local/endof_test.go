package local

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestEndOf(t *testing.T) {
	const recent = time.Second
	leads, follows := EndFacts{
		Leads:   true,
		Leader:  true,
		Contact: time.Hour,
		Recent:  recent,
	}, EndFacts{Leader: true, Contact: recent, Recent: recent}
	with := func(f EndFacts, alter func(*EndFacts)) EndFacts {
		alter(&f)
		return f
	}
	for name, tc := range map[string]struct {
		facts EndFacts
		want  fsm.Kind
	}{
		"the leader": {leads, fsm.KindCloseSession},
		"a follower": {follows, fsm.KindCloseSession},
		"no leader":  {with(follows, func(f *EndFacts) { f.Leader = false }), fsm.KindDetach},
		"a leader of long ago": {with(follows, func(f *EndFacts) { f.Contact = recent + 1 }),
			fsm.KindDetach},
		"isolated":                        {with(follows, func(f *EndFacts) { f.Isolated = true }), fsm.KindDetach},
		"leaving":                         {with(follows, func(f *EndFacts) { f.Leaving = true }), fsm.KindDetach},
		"lost":                            {with(follows, func(f *EndFacts) { f.Lost = true }), fsm.KindDetach},
		"unready":                         {with(follows, func(f *EndFacts) { f.Unready = true }), fsm.KindDetach},
		"paused":                          {with(follows, func(f *EndFacts) { f.Paused = true }), fsm.KindDetach},
		"a leader that leaves":            {with(leads, func(f *EndFacts) { f.Leaving = true }), fsm.KindDetach},
		"a lost leader":                   {with(leads, func(f *EndFacts) { f.Lost = true }), fsm.KindDetach},
		"a leader that woke":              {with(leads, func(f *EndFacts) { f.Paused = true }), fsm.KindDetach},
		"nothing known, with the overlay": {EndFacts{Overlay: true}, fsm.KindCloseSession},
		"nothing known":                   {EndFacts{}, fsm.KindDetach},
	} {
		if got := EndOf(tc.facts); got != tc.want {
			t.Errorf("%s: kind %d, want %d", name, got, tc.want)
		}
	}
}

func TestRecentContact(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{
		100 * time.Millisecond: time.Second,
		3 * time.Second:        6 * time.Second,
	} {
		if got := RecentContact(timeout); got != want {
			t.Errorf("with a Raft timeout of %s: %s, want %s", timeout, got, want)
		}
	}
}
