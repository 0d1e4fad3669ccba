package membership

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// expectingReplica returns a live replica with the given -bootstrap-expect.
func expectingReplica(id string, expect int) gossip.Member {
	return gossip.Member{Meta: gossip.Meta{ID: id, Name: "r" + id, Expect: expect}, Gossip: id + ":4163", Alive: true}
}

// A replica bootstraps only if all expected founders are present, no cluster exists, and its ID is
// the smallest.
func TestFounders(t *testing.T) {
	one, two, three := expectingReplica("1", 3), expectingReplica("2", 3), expectingReplica("3", 3)
	with := func(m gossip.Member, alter func(*gossip.Member)) gossip.Member {
		alter(&m)
		return m
	}
	alone := expectingReplica("1", 1).Meta
	left, reader, joins := one.Meta, one.Meta, one.Meta
	left.Left, reader.Reader, joins.Expect = true, true, 0
	seeds := []string{"10.0.0.9:4163"}
	formed := with(two, func(m *gossip.Member) { m.Cluster = "c" })
	for name, c := range map[string]struct {
		me      gossip.Meta
		seeds   []string
		members []gossip.Member
		forms   string // forms lists the IDs of the founders.
		why     string
	}{
		"all are there": {one.Meta, seeds, []gossip.Member{one, two, three}, "123", ""},
		"another has the first id": {two.Meta, seeds, []gossip.Member{one, two, three},
			"", "r1 is bootstrapping the cluster of r1, r2, r3"},
		"one is missing": {one.Meta, seeds, []gossip.Member{one, two}, "", "2 of 3 replicas found"},
		"one is missing, and no -join": {one.Meta, nil, []gossip.Member{one, two}, "",
			"waiting for 1 more; -join is missing"},
		"one is dead": {one.Meta, seeds,
			[]gossip.Member{one, two, with(three, func(m *gossip.Member) { m.Alive = false })},
			"", "2 of 3 replicas found"},
		"one is a reader": {one.Meta, seeds,
			[]gossip.Member{one, two, with(three, func(m *gossip.Member) { m.Reader = true })},
			"", "2 of 3 replicas found"},
		"one only joins": {one.Meta, seeds, []gossip.Member{one, two, expectingReplica("3", 0)},
			"", "2 of 3 replicas found"},
		"one expects more": {one.Meta, seeds, []gossip.Member{one, two, expectingReplica("3", 5)},
			"", "r3 has -bootstrap-expect 5, but this replica has 3"},
		"one more than expected": {one.Meta, seeds, []gossip.Member{one, two, three, expectingReplica("4", 3)},
			"1234", ""},
		"one has left": {one.Meta, seeds,
			[]gossip.Member{one, two, three, with(expectingReplica("0", 3), func(m *gossip.Member) { m.Left = true })},
			"123", ""},
		"two of one name": {one.Meta, seeds,
			[]gossip.Member{one, two, with(three, func(m *gossip.Member) {
				m.Name = "r2"
			})}, "", "two replicas are called r2"},
		"a cluster exists": {one.Meta, seeds, []gossip.Member{one, formed, three},
			"", "cluster c… exists"},
		"a cluster exists beside enough": {one.Meta, seeds,
			[]gossip.Member{one, two, three, with(formed, func(m *gossip.Member) {
				m.ID = "4"
			})}, "", "cluster c… exists"},
		"a cluster of readers exists": {one.Meta, seeds,
			[]gossip.Member{one, two, three, with(formed, func(m *gossip.Member) {
				m.ID, m.Reader = "4", true
			})}, "", "cluster c… exists"},
		"a cluster that knows as much": {one.Meta, seeds, []gossip.Member{one, with(formed, func(m *gossip.Member) {
			m.InForce = fsm.MaxFormat
		})}, "", "waiting for its leader to add this replica"},
		"a cluster that knows more": {one.Meta, seeds, []gossip.Member{one, with(formed, func(m *gossip.Member) {
			m.InForce = fsm.MaxFormat + 1
		})}, "", "upgrade it"},
		"a cluster that is gone": {one.Meta, seeds,
			[]gossip.Member{one, two, three, with(formed, func(m *gossip.Member) {
				m.ID, m.Alive = "4", false
			})}, "123", ""},
		"it is a reader": {reader, seeds, []gossip.Member{one, two, three}, "",
			"no cluster has been found yet"},
		"it only joins": {joins, seeds, []gossip.Member{one, two, three}, "",
			"no cluster has been found yet"},
		"it has left": {left, seeds, []gossip.Member{one, two, three}, "",
			"it has left its cluster"},
		"one alone": {alone, nil, nil, "1", ""},
		"one alone, and no answer": {alone, seeds, []gossip.Member{expectingReplica("1", 1)},
			"", "no replica responds"},
		"one alone, and others answer": {alone, seeds,
			[]gossip.Member{expectingReplica("1", 1), expectingReplica("2", 0)}, "1", ""},
	} {
		why, founders := findFounders(c.me, c.seeds, c.members)
		var ids []string
		for _, m := range founders {
			ids = append(ids, m.ID)
		}
		slices.Sort(ids)
		if strings.Join(ids, "") != c.forms || !strings.Contains(why, c.why) || (why == "") != (c.why == "") {
			t.Errorf("%s: founders %q, waiting for %q; want %q, %q", name, ids, why, c.forms, c.why)
		}
	}
}

// A cluster is bootstrapped only once all other founders have confirmed that they are new.
func TestConfirm(t *testing.T) {
	with := []gossip.Member{expectingReplica("1", 3), expectingReplica("2", 3), expectingReplica("3", 3)}
	dead, taken := expectingReplica("5", 3), expectingReplica("6", 3)
	dead.Alive, taken.Cluster = false, "c"
	for name, c := range map[string]struct {
		response peers.Stats
		err      error
		why      string
	}{
		"new":                {},
		"of a cluster":       {peers.Stats{HasState: true}, nil, "r3 has been part of a cluster before"},
		"awaits one of them": {peers.Stats{Awaits: []string{"r2"}}, nil, ""},
		"awaits another":     {peers.Stats{Awaits: []string{"r2", "r4"}}, nil, "r4 may be forming a cluster with r3"},
		"awaits a dead one":  {peers.Stats{Awaits: []string{"r5"}}, nil, "r5 may be forming a cluster with r3"},
		"awaits a member":    {peers.Stats{Awaits: []string{"r6"}}, nil, "r6 may be forming a cluster with r3"},
		"it objects":         {peers.Stats{Objection: "no"}, nil, "r3 is not ready to form a cluster: no"},
		"it does not say": {
			peers.Stats{}, errors.New("timeout"), "r3 has not yet confirmed that it is new: timeout",
		},
	} {
		why := confirm("1", with, append(with, dead, taken), func(id string) (peers.Stats, error) {
			switch id {
			case "1":
				t.Error("the replica asked itself for its stats")
			case "3":
				return c.response, c.err
			}
			return peers.Stats{}, nil
		})
		if !strings.HasPrefix(why, c.why) || (why == "") != (c.why == "") {
			t.Errorf("%s: %q, want %q", name, why, c.why)
		}
	}
}
