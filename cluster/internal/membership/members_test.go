package membership

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
)

func TestLivingExcept(t *testing.T) {
	member := func(id string, alive bool) gossip.Member {
		return gossip.Member{Meta: gossip.Meta{ID: id}, Alive: alive}
	}
	all := []gossip.Member{member("a", true), member("b", true), member("c", false), member("d", true)}
	got := ""
	for _, m := range livingExcept("b", all) {
		got += m.ID
	}
	if got != "ad" || len(all) != 4 {
		t.Errorf("%q", got)
	}
}

func serversOf(ids ...string) map[string]raft.Server {
	servers := make(map[string]raft.Server)
	for _, id := range ids {
		servers[id] = raft.Server{ID: raft.ServerID(id)}
	}
	return servers
}

func TestSeesOtherCluster(t *testing.T) {
	for name, c := range map[string]struct {
		member gossip.Member
		want   bool
	}{
		"same cluster":        {gossip.Member{Meta: gossip.Meta{Cluster: "own"}, Alive: true}, false},
		"no cluster":          {gossip.Member{Alive: true}, false},
		"other cluster":       {gossip.Member{Meta: gossip.Meta{Cluster: "other"}, Alive: true}, true},
		"other one, but dead": {gossip.Member{Meta: gossip.Meta{Cluster: "other"}}, false},
	} {
		if got := seesOtherCluster([]gossip.Member{{}, c.member}, "own"); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestGossipAddresses(t *testing.T) {
	ids := []string{"own"}
	members := []gossip.Member{{Meta: gossip.Meta{ID: "own"}, Gossip: "own:1"}, {
		Meta:   gossip.Meta{ID: "stranger"},
		Gossip: "stranger:1",
	}}
	for i := range maxAddresses + 1 {
		id := string(rune('z' - i))
		ids = append(ids, id)
		members = append(members, gossip.Member{Meta: gossip.Meta{ID: id}, Gossip: id + ":1"})
	}
	if got := gossipAddresses("own", serversOf(ids...), members[:4]); !slices.Equal(got, []string{"y:1", "z:1"}) {
		t.Errorf("addresses %q", got)
	}
	if got := gossipAddresses("own", serversOf(ids...), members); len(got) != maxAddresses {
		t.Errorf("%d addresses, want %d", len(got), maxAddresses)
	}
	if got := gossipAddresses("own", serversOf(ids[1:]...), members); got != nil {
		t.Errorf("a replica that is not a server got addresses %q, want none", got)
	}
}
