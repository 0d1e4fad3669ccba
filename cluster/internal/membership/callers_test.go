package membership

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// The more likely it is that this replica belongs to a calling cluster, the more severe is the finding.
func TestCallersAreReported(t *testing.T) {
	type call struct {
		cluster, seeks string
		ago            time.Duration
	}
	namesake, stranger := call{"theirs", "me", 0}, call{"theirs", "another", 0}
	earlier, ours := call{"theirs", "me", callReported}, call{"mine", "another", 0}
	blank, alone, member := newReplica(t, nil), newReplica(t, nil, own), newReplica(t, nil, own, "z")
	for name, c := range map[string]struct {
		r          *replica
		calls      []call
		join, sees bool
		want       api.Severity
	}{
		"its name is sought":          {r: alone, calls: []call{namesake}, want: api.Problem},
		"another name":                {r: alone, calls: []call{stranger}, want: api.Warning},
		"its name, and it has peers":  {r: member, calls: []call{namesake}, want: api.Note},
		"another name, and peers":     {r: member, calls: []call{stranger}},
		"it has no cluster":           {r: blank, calls: []call{namesake}},
		"its own cluster calls":       {r: alone, calls: []call{ours}},
		"the calls have ended":        {r: alone, calls: []call{earlier}},
		"the calls have resumed":      {r: alone, calls: []call{namesake, earlier, stranger}, want: api.Warning},
		"its name takes precedence":   {r: alone, calls: []call{namesake, stranger}, want: api.Problem},
		"otherwise the latest call":   {r: alone, calls: []call{ours, stranger}, want: api.Warning},
		"-join leads there":           {r: alone, calls: []call{namesake}, join: true, sees: true},
		"-join leads nowhere":         {r: alone, calls: []call{namesake}, join: true, want: api.Problem},
		"a cluster is seen, no -join": {r: alone, calls: []call{namesake}, sees: true, want: api.Problem},
	} {
		r := New(c.r.Config)
		r.Members = gossip.NewMembers()
		r.Members.Put(gossip.Member{Meta: gossip.Meta{ID: "x", Cluster: "theirs"}, Alive: c.sees})
		if c.join {
			r.JoinAddresses = []string{"x:4163"}
		}
		for _, call := range c.calls {
			r.NoteCaller(port.Peer{Cluster: call.cluster}, peers.Hello{Seeks: call.seeks})
			r.caller.Load().calledAt = time.Now().Add(-call.ago)
		}
		if got, ok := r.callerCondition(); got.Severity != c.want || ok != (c.want != "") {
			t.Errorf("%s: reported = %v with the severity %q, want %q", name, ok, got.Severity, c.want)
		}
	}
}

// A merge always comes first. In a repeated migration, it is the caller that has the outdated data.
func TestResetIsOfferedOnlyWithoutJoin(t *testing.T) {
	for _, join := range [][]string{nil, {"x:4163"}} {
		r := New(newReplica(t, nil, own, "z").Config)
		r.JoinAddresses = join
		r.NoteCaller(port.Peer{Cluster: "theirs"}, peers.Hello{Seeks: "me"})
		got, _ := r.callerCondition()
		_, afterMerge, merges := strings.Cut(got.Do, "merge the clusters")
		if !merges || strings.Contains(afterMerge, "systemctl stop") != (join == nil) {
			t.Errorf("-join %q: %s", join, got.Do)
		}
	}
}

// Only a replica that may be the missing one, and is free to join, looks for the caller's cluster.
func TestCallerBecomesAJoinAddress(t *testing.T) {
	there := newReplica(t, nil).Gossip.Address
	oneRound, cancel := context.WithCancel(t.Context())
	cancel()
	for name, c := range map[string]struct {
		voters        []raft.ServerID
		seeks, gossip string
		left, want    bool
	}{
		"its name is sought": {seeks: "me", gossip: there, want: true},
		"another name":       {seeks: "another", gossip: there},
		"no address":         {seeks: "me"},
		"it has left":        {seeks: "me", gossip: there, left: true},
		"it has a cluster":   {seeks: "me", gossip: there, voters: []raft.ServerID{own}},
	} {
		r := newReplica(t, nil, c.voters...)
		r.Left.Store(c.left)
		hello := peers.Hello{Seeks: c.seeks, Replica: peers.Replica{Gossip: c.gossip}}
		r.NoteCaller(port.Peer{Cluster: "theirs"}, hello)
		_ = r.Gossip.KeepJoining(oneRound, nil)
		if tried := r.Gossip.Survey().Contacts; (len(tried) > 0) != c.want {
			t.Errorf("%s: it tried %+v", name, tried)
		}
	}
}
