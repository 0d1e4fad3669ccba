package network

import (
	"context"
	"net/netip"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// Configured addresses are kept. A replica that joins only loopback addresses advertises a loopback address.
func TestFindAddress(t *testing.T) {
	for name, c := range map[string]struct {
		n               Network
		seeds           []string
		cluster, gossip string
	}{
		"both are given": {Network{
			ClusterAdvertise: "a",
			Gossip:           gossip.Config{Advertise: "127.0.0.9:1"},
		}, nil, "a", "127.0.0.9:1"},
		"a given name": {Network{
			ClusterAdvertise: "a",
			Gossip:           gossip.Config{Advertise: "localhost", Given: true},
		}, nil, "a", "localhost"},
		"a given name of this machine only": {Network{
			ClusterAdvertise: "a",
			Gossip:           gossip.Config{Advertise: "r1", Given: true},
		}, []string{"127.0.0.1:4173"}, "a", "127.0.0.1"},
		"one host":     {Network{}, []string{"127.0.0.1:4173", "localhost:4183"}, "127.0.0.1", "127.0.0.1"},
		"one is given": {Network{ClusterAdvertise: "a"}, []string{"127.0.0.1:4173"}, "a", "127.0.0.1"},
		"a name of this machine only": {Network{
			ClusterAdvertise: "localhost",
			Gossip:           gossip.Config{Advertise: "localhost"},
		},
			[]string{"127.0.0.1:4173"}, "localhost", "127.0.0.1"},
	} {
		c.n.Gossip.Bind = "0.0.0.0:4163"
		c.n.FindAddress(t.Context(), host.Host{}, c.seeds, func(ctx context.Context, name string) []netip.Addr {
			if name == "r1" {
				return []netip.Addr{netip.MustParseAddr("127.0.1.1")}
			}
			return hostaddr.LookUp(ctx, host.Host{}, name)
		})
		if c.n.ClusterAdvertise != c.cluster || c.n.Gossip.Advertise != c.gossip {
			t.Errorf("%s: cluster %q, gossip %q; want %q, %q",
				name, c.n.ClusterAdvertise, c.n.Gossip.Advertise, c.cluster, c.gossip)
		}
	}
}
