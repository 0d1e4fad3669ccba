package duties

import "testing"

func TestQuickest(t *testing.T) {
	const last = 10000
	place := func(writes int64, trips map[string]int64) reachAnswer {
		return reachAnswer{LastIndex: last, WriteMS: writes, TripsMS: trips}
	}
	near := func(ids ...string) map[string]int64 {
		trips := make(map[string]int64)
		for _, id := range ids {
			trips[id] = 1
		}
		return trips
	}
	behind := place(2, near("a", "c"))
	behind.LastIndex = last - healthyLag - 1
	three, five := []string{"b", "c"}, []string{"b", "c", "d", "e"}
	for name, c := range map[string]struct {
		mine    reachAnswer
		others  []string
		answers map[string]reachAnswer
		want    string
	}{
		"all are fast": {place(2, near("b", "c")), three, map[string]reachAnswer{
			"b": place(0, near("a", "c")),
			"c": place(0, near("a", "b")),
		}, ""},
		"the leader's disk is slow": {place(400, near("b", "c")), three, map[string]reachAnswer{
			"b": place(9, near("a", "c")),
			"c": place(5, near("a", "b")),
		}, "b"},
		"all disks are slow": {place(400, near("b", "c")), three, map[string]reachAnswer{
			"b": place(400, near("a", "c")),
			"c": place(400, near("a", "b")),
		}, ""},
		"one other disk is slow too": {place(400, near("b", "c")), three, map[string]reachAnswer{
			"b": place(400, near("a", "c")),
			"c": place(5, near("a", "b")),
		}, ""},
		"the other voter is down": {place(400, near("b")), three,
			map[string]reachAnswer{"b": place(5, near("a"))}, ""},
		"an older release": {place(400, near("b", "c")), three,
			map[string]reachAnswer{"b": {LastIndex: last}, "c": {LastIndex: last}}, ""},
		"far behind": {place(400, near("b", "c")), three,
			map[string]reachAnswer{"b": behind, "c": place(400, near("a", "b"))}, ""},
		"the only voter": {place(400, nil), nil, nil, ""},
		"one far behind, the other not": {place(400, near("b", "c")), three,
			map[string]reachAnswer{"b": behind, "c": place(5, near("a", "b"))}, "c"},
		"two voters": {place(400, near("b")), []string{"b"},
			map[string]reachAnswer{"b": place(5, near("a"))}, ""},
		"the leader is far away": {place(2, map[string]int64{"b": 300, "c": 300}), three, map[string]reachAnswer{
			"b": place(2, map[string]int64{"a": 300, "c": 1}),
			"c": place(2, map[string]int64{"a": 300, "b": 1}),
		}, "b"},
		"all are far away": {place(2, map[string]int64{"b": 300, "c": 300}), three, map[string]reachAnswer{
			"b": place(2, map[string]int64{"a": 300, "c": 300}),
			"c": place(2, map[string]int64{"a": 300, "b": 300}),
		}, ""},
		"five, of which three are fast": {place(900, near(five...)), five, map[string]reachAnswer{
			"b": place(900, near("c", "d", "e")),
			"c": place(3, near("b", "d", "e")),
			"d": place(4, near("b", "c", "e")),
			"e": place(5, near("b", "c", "d")),
		}, "c"},
		"five, of which two are fast": {place(900, near(five...)), five, map[string]reachAnswer{
			"b": place(900, near("c", "d", "e")),
			"c": place(900, near("b", "d", "e")),
			"d": place(4, near("b", "c", "e")),
			"e": place(5, near("b", "c", "d")),
		}, ""},
	} {
		if got, ok := quickest(c.mine, c.others, c.answers, last); got != c.want || ok != (c.want != "") {
			t.Errorf("%s: %q %v, want %q", name, got, ok, c.want)
		}
	}
}
