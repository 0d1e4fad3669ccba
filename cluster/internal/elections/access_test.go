package elections

import "testing"

func TestNextLeader(t *testing.T) {
	says := func(closed, follows bool, last uint64) accessAnswer {
		return accessAnswer{answer{Ended: closed, LastIndex: last}, follows}
	}
	for name, c := range map[string]struct {
		answers map[string]accessAnswer
		want    string
	}{
		"both followers": {map[string]accessAnswer{"b": says(true, true, 7), "c": says(true, true, 7)},
			"b"},
		"the longer log": {map[string]accessAnswer{"b": says(true, true, 6), "c": says(true, true, 7)},
			"c"},
		"one alone": {map[string]accessAnswer{"b": says(true, true, 7)}, ""},
		"the other one can connect": {map[string]accessAnswer{"b": says(true, true, 7), "c": says(false, true, 7)},
			""},
		"the other one has restarted": {map[string]accessAnswer{"b": says(true, false, 7), "c": says(true, true, 7)},
			"c"},
	} {
		if got := nextLeader(3, c.answers); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
