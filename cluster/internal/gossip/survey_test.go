package gossip

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

var contacted = netip.MustParseAddrPort("10.0.0.2:4163")

// memberAt returns a live node at the contacted address.
func memberAt(m Meta) Member {
	return Member{Meta: m, Node: nodeName(m), Gossip: contacted.String(), Alive: true}
}

func TestIsLeaving(t *testing.T) {
	old, left := memberAt(Meta{Cluster: "c"}), memberAt(Meta{Cluster: "c", Incarnation: 1, Left: true})
	behind := Member{Meta: left.Meta}
	for name, c := range map[string]struct {
		members []Member
		want    bool
	}{
		"it stays":                        {[]Member{old, behind}, false},
		"its newest node comes last":      {[]Member{old, left}, true},
		"its newest node comes first":     {[]Member{left, old}, true},
		"behind a balancer, one stays":    {[]Member{behind, {Meta: old.Meta}}, false},
		"behind a balancer, one is blank": {[]Member{behind, {}}, true},
	} {
		if got := (Contact{Cluster: "c", ip: contacted, members: c.members}).IsLeaving(); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestNeedsKeys(t *testing.T) {
	locked, open := Contact{Err: errEncrypted}, Contact{Cluster: "c"}
	for name, c := range map[string]struct {
		contacts []Contact
		want     bool
	}{
		"no address":                {nil, false},
		"as many are encrypted":     {[]Contact{locked, open}, true},
		"fewer are encrypted":       {[]Contact{locked, open, open}, false},
		"lookupctl join settles it": {[]Contact{{Err: errEncrypted, Given: true}, open, open}, true},
	} {
		if got := (Survey{Contacts: c.contacts}).NeedsKeys(); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// A copy of the data path can have this node's name, but not its address.
func TestLookalikes(t *testing.T) {
	me := Meta{ID: "me", ClusterHost: "10.0.0.2", ClusterPort: 4162}
	for at, want := range map[netip.AddrPort]string{contacted: "[]", {}: "[10.0.0.2:4162]"} {
		g := &Gossip{name: nodeName(me), at: at, callbacks: Callbacks{Describe: func() Meta { return me }}}
		g.storeLookalikes([]Contact{{ip: contacted, members: []Member{memberAt(me)}}})
		if got := fmt.Sprint(g.Lookalikes()); got != want {
			t.Errorf("this replica is at %s: %s, want %s", at, got, want)
		}
	}
}

func TestResponding(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		me, own := startMember(t, h, "me", "")
		all := []string{me.Address}
		for _, cluster := range []string{"", "prod", "stage"} {
			other, _ := startMember(t, h, "of "+cluster, cluster)
			all = append(all, other.Address)
		}
		for cluster, want := range map[string][]string{"": all[1:], "prod": all[1:3]} {
			own.Store(cluster)
			if got := me.Responding(t.Context(), all, keys.Ring{}); !slices.Equal(got, want) {
				t.Errorf("in the cluster %q: %v, want %v", cluster, got, want)
			}
		}
	})
}
