package gossip

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// liveMember returns an incarnation of a replica as gossip would report it.
func liveMember(id string, incarnation uint64) Member {
	return Member{
		Meta:  Meta{ID: id, Name: "n-" + id, Incarnation: incarnation},
		Node:  fmt.Sprint(id, "-", incarnation),
		Alive: true,
	}
}

// Get returns the newest live incarnation, or the newest if all are dead. Gossip may report the
// death of one and the arrival of the next in either order.
func TestNewestIncarnationCounts(t *testing.T) {
	a1, a2, b1 := liveMember("a", 1), liveMember("a", 2), liveMember("b", 1)
	for name, c := range map[string]struct {
		put   []Member
		gone  []Member
		want  uint64
		alive bool
	}{
		"the newer comes last":           {[]Member{a1, a2}, nil, 2, true},
		"the newer comes first":          {[]Member{a2, a1}, nil, 2, true},
		"the older is gone":              {[]Member{a1, a2}, []Member{a1}, 2, true},
		"the newer is gone":              {[]Member{a1, a2}, []Member{a2}, 1, true},
		"both are gone":                  {[]Member{a1, a2}, []Member{a2, a1}, 2, false},
		"both are gone, the older first": {[]Member{a2, a1}, []Member{a1, a2}, 2, false},
		"one that nobody knows is gone":  {[]Member{a1}, []Member{a2}, 1, true},
	} {
		ms := NewMembers()
		for _, m := range append(c.put, b1) {
			ms.Put(m)
		}
		for _, m := range c.gone {
			ms.setGone(m.Node)
		}
		got, known := ms.Get("a")
		if !known || got.Incarnation != c.want || got.Alive != c.alive {
			t.Errorf("%s: %+v", name, got)
		}
		if all := ms.All(); len(all) != 2 || all[0].ID != "a" || all[1].ID != "b" {
			t.Errorf("%s: all are %+v", name, all)
		}
	}
	if _, known := NewMembers().Get("a"); known {
		t.Error("an empty list has a member")
	}
}

// The newest incarnation of a dead replica stays listed for a day.
func TestDeadMembersAreRemoved(t *testing.T) {
	ms := NewMembers()
	nodes := func() (names []string) {
		for name := range ms.nodes {
			names = append(names, name)
		}
		slices.Sort(names)
		return names
	}
	age := func(node string, by time.Duration) {
		m := ms.nodes[node]
		m.Gone = m.Gone.Add(-by)
		ms.nodes[node] = m
	}
	for _, m := range []Member{liveMember("a", 1), liveMember("a", 2), liveMember("b", 1)} {
		ms.Put(m)
		ms.setGone(m.Node)
		if m.Node == "a-1" {
			age(m.Node, recentWindow)
		}
	}
	if m, _ := ms.Get("b"); time.Since(m.Gone) > eventually.Soon {
		t.Errorf("b is gone since %s", m.Gone)
	}
	if ms.Put(liveMember("c", 1)); !slices.Equal(nodes(), []string{"a-2", "b-1", "c-1"}) {
		t.Errorf("got nodes %v", nodes())
	}
	age("b-1", deadKept)
	age("a-2", recentWindow)
	if ms.Put(liveMember("a", 3)); !slices.Equal(nodes(), []string{"a-3", "c-1"}) {
		t.Errorf("after a day, got nodes %v", nodes())
	}
}

// Only the most recently deceased non-servers stay listed, whereas all servers do.
func TestDeadNonServersAreBounded(t *testing.T) {
	ms := NewMembers()
	ms.setServers(func() map[string]bool { return map[string]bool{"server": true} })
	for i, id := range append([]string{"server"}, make([]string, 3*maxRecent)...) {
		m := liveMember(cmp.Or(id, fmt.Sprint(i)), 1)
		ms.Put(m)
		ms.setGone(m.Node)
	}
	_, server := ms.Get("server")
	_, newest := ms.Get(fmt.Sprint(3 * maxRecent))
	if n := len(ms.nodes); n != 1+maxRecent || !server || !newest {
		t.Errorf("%d are left, with the server: %v, with the newest: %v", n, server, newest)
	}
}

// A dead server outlasts other dead nodes, and a repeated report of a death does not restart the clock.
func TestDepartedNonServersAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ms := NewMembers()
		ms.setServers(func() map[string]bool { return map[string]bool{"server": true} })
		ms.Put(liveMember("server", 1))
		ms.Put(liveMember("other", 1))
		for _, c := range []struct {
			wait time.Duration
			want int
		}{{recentWindow, 2}, {1, 1}} {
			ms.setGone("server-1")
			ms.setGone("other-1")
			time.Sleep(c.wait)
			if all := ms.All(); len(all) != c.want || all[len(all)-1].ID != "server" {
				t.Errorf("listed %+v, want %d", all, c.want)
			}
		}
	})
}
