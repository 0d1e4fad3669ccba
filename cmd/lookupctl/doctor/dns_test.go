package doctor

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// The nsqd "n" connects from an address, and its name resolves to ip here. The member's name does not resolve.
func TestLoopbackNameOfAnNsqd(t *testing.T) {
	member := []api.Member{{Alive: true, Addresses: api.Addresses{HTTP: "r1:4161", Gossip: "10.0.0.1:4163"}}}
	for _, c := range []struct {
		ip, from string
		members  []api.Member
		warns    bool
	}{
		{"127.0.1.1", "10.0.0.9", nil, true},
		{"10.0.0.9", "10.0.0.9", nil, false},
		{"127.0.1.1", here, member, false},
		{"127.0.1.1", "malformed", nil, false},
		{"127.0.1.1", "127.0.0.1", nil, false},
	} {
		cluster := Cluster{
			Status: api.Status{Members: c.members},
			Nodes:  []client.Node{listed("n", c.from)},
			Resolve: func(_ context.Context, host string) ([]string, error) {
				if host != "n" {
					return nil, errors.New("no such host")
				}
				return []string{c.ip}, nil
			},
			IsForeign: func(ip netip.Addr) bool { return ip.String() != here },
		}
		warns := false
		for _, f := range cluster.checkDNS(t.Context()) {
			isAboutNsqd := strings.HasSuffix(f.What, ": n")
			if warns = warns || isAboutNsqd; strings.Contains(f.Do, "-networks-file") != isAboutNsqd {
				t.Errorf("%s: %s", f.What, f.Do)
			}
		}
		if warns != c.warns {
			t.Errorf("%+v: it warns: %t", c, warns)
		}
	}
}
