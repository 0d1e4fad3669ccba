package membership

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestInvitation(t *testing.T) {
	for name, c := range map[string]struct {
		invitation invitation
		join       bool
		err        string // "" for none
	}{
		"new":                            {invitation{clusterID: "c"}, true, ""},
		"part of it already":             {invitation{clusterID: "c", own: "c", left: true}, false, ""},
		"part of another one":            {invitation{clusterID: "c", own: "d"}, false, "part of cluster d…"},
		"has left, and may not be added": {invitation{clusterID: "c", left: true}, false, "has left"},
	} {
		join, err := c.invitation.decide()
		if join != c.join || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: joins %v, error %v", name, join, err)
		}
	}
}

// A replica abandons its own cluster only if nothing would be lost.
func TestHoldings(t *testing.T) {
	for name, c := range map[string]struct {
		holdings holdings
		want     string // "" if nothing is lost
	}{
		"alone and empty":        {holdings{servers: 1}, ""},
		"part of nothing":        {holdings{}, ""},
		"added, with no log yet": {holdings{cluster: "c"}, "has not received its log"},
		"others are in":          {holdings{servers: 2}, "for a split brain; only to take"},
		"a topic":                {holdings{servers: 1, topics: 1}, "1 topics and 0 producers"},
		"a producer":             {holdings{servers: 1, producers: 1}, "0 topics and 1 producers"},
		"a session":              {holdings{servers: 1, sessions: 1}, "merge the clusters"},
		"a change on its way":    {holdings{servers: 1, unapplied: true}, "its own registry"},
	} {
		err := c.holdings.check()
		if (err == nil) != (c.want == "") ||
			err != nil && (!errors.Is(err, api.ErrRejected) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestDeparture(t *testing.T) {
	for name, c := range map[string]struct {
		departure departure
		want      string // "" if it may leave
	}{
		"one voter of two":          {departure{isServer: true, hasState: true, votes: true, voters: 2}, ""},
		"a reader beside one voter": {departure{isServer: true, hasState: true, voters: 1}, ""},
		"the only voter": {departure{isServer: true, hasState: true, votes: true, voters: 1},
			"is the only voter"},
		"removed already":         {departure{hasState: true, voters: 1}, ""},
		"never part of a cluster": {departure{}, "is not in a cluster"},
	} {
		err := c.departure.check()
		if (err == nil) != (c.want == "") ||
			err != nil && (!errors.Is(err, api.ErrRejected) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestLoopbackFlags(t *testing.T) {
	got := loopbackFlags(map[string]string{
		"-b": "[::1]:1",
		"-a": "127.0.0.1:4163",
		"-c": "10.0.0.1:1",
		"-d": "lookup1:1",
		"-e": "",
	})
	if !slices.Equal(got, []string{"-a", "-b"}) {
		t.Errorf("%v", got)
	}
}
