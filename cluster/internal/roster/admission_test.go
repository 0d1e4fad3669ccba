package roster

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestCandidateWaits(t *testing.T) {
	for name, c := range map[string]struct {
		alter func(*candidate)
		want  bool
	}{
		"new":               {func(*candidate) {}, true},
		"dead":              {func(c *candidate) { c.Alive = false }, false},
		"has left":          {func(c *candidate) { c.Left = true }, false},
		"the leader itself": {func(c *candidate) { c.self = true }, false},
		"a server already":  {func(c *candidate) { c.server = true }, false},
		"has just left":     {func(c *candidate) { c.leaving = true }, false},
	} {
		m := candidate{Member: gossip.Member{Alive: true}}
		c.alter(&m)
		if got := m.waits(); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestStillLeaves(t *testing.T) {
	for name, c := range map[string]struct {
		left        bool
		incarnation uint64
		want        bool
	}{
		"gossip does not know it": {false, 3, true},
		"gossip knows it":         {true, 3, false},
		"started again":           {false, 4, false},
	} {
		if got := stillLeaves(gossip.Member{
			Meta: gossip.Meta{Left: c.left, Incarnation: c.incarnation},
		}, 3); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestAfterProbe(t *testing.T) {
	for name, c := range map[string]struct {
		responded bool
		state     peers.State
		add       bool
		delayed   bool
	}{
		"answers":                      {true, peers.Alive, true, false},
		"answers, but seemed dead":     {true, peers.Dead, true, false},
		"dead":                         {false, peers.Dead, false, false},
		"silent":                       {false, peers.Unreachable, false, true},
		"seems alive, does not answer": {false, peers.Alive, false, true},
	} {
		if add, waits := afterProbe(c.responded, c.state); add != c.add || (waits.Delayed != "") != c.delayed ||
			waits.rejection != "" {
			t.Errorf("%s: added %v, %+v", name, add, waits)
		}
	}
}

func TestTooOld(t *testing.T) {
	for _, c := range []struct {
		format, inForce uint64
		want            string
	}{{1, 0, ""}, {1, 1, ""}, {1, 2, "(0.9) supports log formats up to 1, but the cluster uses format 2"}} {
		if got := tooOld(c.format, c.inForce, "0.9"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("format %d, %d in force: %q", c.format, c.inForce, got)
		}
	}
}

func TestRemoval(t *testing.T) {
	for name, c := range map[string]struct {
		removal removal
		want    string // "" if it may be removed
	}{
		"dead voter of two":      {removal{votes: true, voters: 2}, ""},
		"alive":                  {removal{keepReason: "is alive", votes: true, voters: 2}, "is alive"},
		"the only voter":         {removal{votes: true, voters: 1}, "is the only voter"},
		"a reader of one voter":  {removal{voters: 1}, ""},
		"a reader that is alive": {removal{keepReason: "is alive", voters: 1}, "is alive"},
	} {
		err := c.removal.check()
		if (err == nil) != (c.want == "") ||
			err != nil && (!errors.Is(err, api.ErrRejected) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestCheckTarget(t *testing.T) {
	for name, c := range map[string]struct {
		name string
		in   bool
		want string // "" for no error
	}{
		"by id":        {"", true, ""},
		"both":         {"r1", true, ""},
		"another name": {"r2", true, "is called r1, not r2"},
		"no server":    {"r1", false, "has the id a"},
	} {
		err := checkTarget(c.name, "a", c.in, "r1")
		if (err == nil) != (c.want == "") ||
			err != nil && (!errors.Is(err, api.ErrNoSuchReplica) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestCheckNonvoter(t *testing.T) {
	servers := map[string]raft.Server{"new": {Suffrage: raft.Nonvoter}, "voter": {Suffrage: raft.Voter}}
	for id, want := range map[string]error{"new": nil, "voter": errNotNonvoter, "gone": errNotNonvoter} {
		if err := checkNonvoter(servers, id); !errors.Is(err, want) {
			t.Errorf("%s: %v", id, err)
		}
	}
}
