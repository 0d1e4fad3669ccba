package roster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// An added replica and a removed one cancel out only if the one can be the other's replacement.
func TestTurnover(t *testing.T) {
	type list = []diag.Transition
	synctest.Test(t, func(t *testing.T) {
		l := leads(t)
		adds := func() { l.recordAddition(l.Member("new", "r1"), false) }
		removes := func(automatic bool) func() { return func() { l.recordRemoval("old", automatic) } }
		now, limit := time.Now(), time.Now().Add(-replacementWindow)
		for name, c := range map[string]struct {
			added, missed list
			do            func()
			want          string // want lists the IDs of the added and of the missed replicas.
		}{
			"its namesake is missed":  {nil, list{{ID: "a"}, {ID: "b", Name: "r1"}}, adds, "[] [a]"},
			"a voter is missed":       {nil, list{{ID: "a", Reader: true}, {ID: "b"}}, adds, "[] [a]"},
			"only a reader is missed": {nil, list{{ID: "a", Reader: true}}, adds, "[new] [a]"},
			"an operator removes it":  {nil, list{{ID: "old"}}, removes(false), "[] []"},
			"it is removed twice":     {nil, list{{ID: "old"}}, removes(true), "[] [old]"},
			"it was replaced":         {list{{ID: "a", At: limit.Add(1)}}, nil, removes(true), "[] []"},
			"added too long ago":      {list{{ID: "a", At: limit}}, nil, removes(true), "[a] [old]"},
			"a reader was added":      {list{{ID: "a", At: now, Reader: true}}, nil, removes(true), "[a] [old]"},
			"another was replaced":    {list{{ID: "a", At: now, Namesake: true}}, nil, removes(true), "[a] [old]"},
		} {
			// Start afresh, because an update that keeps all IDs and times is ignored.
			l.Peers.UpdateTurnover(func(t *diag.Turnover) { *t = diag.Turnover{} })
			l.Peers.UpdateTurnover(func(t *diag.Turnover) { t.Added, t.Missed = c.added, c.missed })
			c.do()
			if got := fmt.Sprint(idsOf(l.Peers.Turnover().Added), idsOf(l.Peers.Turnover().Missed)); got != c.want {
				t.Errorf("%s: %s, want %s", name, got, c.want)
			}
		}
	})
}

func idsOf(transitions []diag.Transition) (ids []string) {
	for _, t := range transitions {
		ids = append(ids, t.ID)
	}
	return ids
}

// Four voters have none to spare while a fifth is about to get the vote of its dead namesake.
func TestNamesakeKeepsTheSeat(t *testing.T) {
	for name, c := range map[string]struct {
		namesake string
		change   func(*leading)
		surplus  bool
	}{
		"it is catching up":   {"new", func(*leading) {}, false},
		"it replaces nobody":  {"another", func(*leading) {}, true},
		"it is a reader":      {"new", func(l *leading) { l.restartsAsReader("new") }, true},
		"it does not respond": {"new", func(l *leading) { l.Cuts("new") }, true},
		"it was removed":      {"new", func(l *leading) { _ = l.removeServer("new", nil) }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := leads(t, "x", "y", "z")
			l.Newcomer(t, "new")
			l.AddNonvoter(t, "new")
			l.recordAddition(l.Member(c.namesake, "r1"), true)
			c.change(l)
			l.Detector.Probe(t.Context(), "new")
			if l.hasSurplusVoter() != c.surplus || l.inheritsVote("new") == c.surplus {
				t.Errorf("%s: %d seats", name, l.seats())
			}
		})
	}
}
