package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestQuote(t *testing.T) {
	for text, want := range map[string]string{
		"r1":         "r1",
		"a b":        "'a b'",
		"it's":       `'it'\''s'`,
		"`id`":       "'?id?'",
		"$(id)":      "'$(id)'",
		"":           "''",
		"-x":         "-- -x",
		"a\nb":       "'a?b'",
		"[::1]:4161": "[::1]:4161",
	} {
		if got := diag.Quote(text); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

// A replica whose cluster was recovered without it must not just report its former peers as down.
func TestLeftBehind(t *testing.T) {
	f := threeVoters()
	f.lose(1, "gone")
	f.lose(2, "gone")
	f.leaderless(time.Minute)
	f.join("r4", "none").Health = api.HealthOtherCluster
	f.Status.Members[3].Name = "r2"
	found := Diagnose(f).Findings
	if len(found) != 2 ||
		!strings.Contains(found[0].What, "left behind in an old cluster: its former peer r2 has moved") ||
		!strings.HasPrefix(found[0].Do, "r1 may have the only copy of a channel, so merge the clusters") ||
		!strings.Contains(found[0].Do, "the topics of r1 into the new cluster, run this on r1 to move the data") ||
		found[1].What != "r3 is down" {
		t.Errorf("%+v", found)
	}
}
