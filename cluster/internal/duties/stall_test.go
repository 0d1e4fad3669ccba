package duties

import (
	"slices"
	"testing"
	"time"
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

func TestAbleToLead(t *testing.T) {
	voter := func(last uint64, reached ...string) reachAnswer {
		a := reachAnswer{LastIndex: last, LastTerm: 2, TripsMS: make(map[string]int64)}
		for _, id := range reached {
			a.TripsMS[id] = 1
		}
		return a
	}
	slow := func(a reachAnswer) reachAnswer { a.WriteMS = 600; return a }
	full := func(a reachAnswer) reachAnswer { a.DiskFull = true; return a }
	inTerm := func(term uint64, a reachAnswer) reachAnswer { a.LastTerm = term; return a }
	type answers = map[string]reachAnswer
	three, five := []string{"b", "c"}, []string{"b", "c", "d", "e"}
	for _, c := range []struct {
		name    string
		others  []string
		answers answers
		want    []string
	}{
		{"equal logs", three, answers{"b": voter(7, "c"), "c": voter(7, "b")}, []string{"b", "c"}},
		{"only the longer log wins", three, answers{"b": voter(7, "c"), "c": voter(8, "b")}, []string{"c"}},
		{"the newer term wins", three, answers{"b": inTerm(3, voter(7, "c")), "c": voter(8, "b")}, []string{"b"}},
		{"0.3.0 reports no term", three, answers{"b": voter(7, "c"), "c": inTerm(0, voter(8, "b"))}, []string{"c"}},
		{"every link is broken", three, answers{"b": voter(7), "c": voter(7)}, nil},
		{"a voter is down", three, answers{"b": voter(7, "a")}, nil},
		{"the disks are slow", three, answers{"b": slow(voter(7, "c")), "c": slow(voter(7, "b"))}, nil},
		{"a disk is full", three, answers{"b": voter(7, "c"), "c": full(voter(7, "b"))}, nil},
		{"two voters", []string{"b"}, answers{"b": voter(7, "a")}, nil},
		{
			"the far side of the fault comes first", five,
			answers{
				"b": voter(9, "c", "d", "e"),
				"c": voter(7, "d", "e"),
				"d": voter(7, "c", "e"),
				"e": voter(6, "c", "d"),
			},
			[]string{"c", "d", "b"},
		},
		{
			"the voter that kept up is needed", five,
			answers{"b": voter(9, "c", "d"), "c": voter(7, "b", "d"), "d": voter(7, "b", "c")},
			[]string{"b"},
		},
	} {
		if got := ableToLead(c.others, c.answers, time.Second); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}
