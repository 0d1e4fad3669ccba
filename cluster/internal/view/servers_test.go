package view

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestRoleOf(t *testing.T) {
	voter, nonvoter := raft.Server{ID: "a", Suffrage: raft.Voter}, raft.Server{ID: "a", Suffrage: raft.Nonvoter}
	for name, c := range map[string]struct {
		server raft.Server
		in     bool
		leader string
		reader bool
		want   string
	}{
		"not a server":           {raft.Server{}, false, "", false, "none"},
		"not a server, a reader": {raft.Server{}, false, "", true, "none"},
		"leader":                 {voter, true, "a", false, "leader"},
		"follower":               {voter, true, "b", false, "voter"},
		"no leader":              {voter, true, "", false, "voter"},
		"reader that votes yet":  {voter, true, "b", true, "voter"},
		"reader":                 {nonvoter, true, "b", true, "reader"},
		"newcomer":               {nonvoter, true, "b", false, "joining"},
	} {
		if got := roleOf(c.server, c.in, c.leader, c.reader); string(got) != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
