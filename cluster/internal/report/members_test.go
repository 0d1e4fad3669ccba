package report

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// A removed replica is hidden from the status even while gossip considers it alive. A replica that is trying to join is
// shown.
func TestIsOver(t *testing.T) {
	for name, c := range map[string]struct {
		role  string
		state peers.State
		added bool
		want  bool
	}{
		"removed":            {"none", peers.Unreachable, true, true},
		"dead stranger":      {"none", peers.Dead, false, true},
		"dead voter":         {"voter", peers.Dead, true, false},
		"silent stranger":    {"none", peers.Unreachable, false, false},
		"removed, and alive": {"none", peers.Alive, true, false},
	} {
		if got := isOver(api.Member{Role: api.Role(c.role), Health: "h"}, peers.Liveness{State: c.state, Health: "h"},
			c.added); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
