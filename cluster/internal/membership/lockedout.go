package membership

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/host"
)

// diagnoseLockout returns which certificate or key keeps this replica from another, and what to do, or
// "". address is the cluster port of that one, and other is the result of fetchFrom.
func (m *Membership) diagnoseLockout(ctx context.Context, address string, other peers.Hello) string {
	if other.Name == "" || other.TLS != certs.NoTLS {
		if o := m.tls.Obstacle(ctx, m.host, address); o.What != "" {
			return o.String()
		}
	}
	mine := m.keys.Gossip().Used()
	// the cluster replaces its own keys
	if other.Gossip == "" || other.GossipKey == mine || mine != m.keys.File().Used() {
		return ""
	}
	return fmt.Sprintf(
		"gossip of %s (%s) has %s, and this replica has %s: start both with the same -gossip-key-file, or with -cluster-tls",
		other.Name, other.Gossip, nameKey(other.GossipKey), nameKey(mine))
}

func nameKey(fingerprint string) string {
	if fingerprint == "" {
		return "no key"
	}
	return "the key " + fingerprint
}

// diagnoseLockoutAt returns the first result of diagnoseLockout for the replicas on the host of a gossip
// address. It may block for three seconds.
func (m *Membership) diagnoseLockoutAt(ctx context.Context, address string) (why string) {
	m.anyClusterPort(ctx, address, m.peers.All(), func(ctx context.Context, port string) bool {
		if gossipListensOnHost(ctx, m.host, port, []string{address}) {
			other, _ := m.port.Probe(ctx, "", port)
			why = m.diagnoseLockout(ctx, port, other)
		}
		return why != ""
	})
	return why
}

// gossipListensOnHost reports whether one of the gossip addresses has the host of another address, and
// accepts connections. Otherwise a cluster port there may be of another cluster.
func gossipListensOnHost(ctx context.Context, h host.Host, other string, addresses []string) bool {
	host, _, _ := net.SplitHostPort(other)
	return slices.ContainsFunc(addresses, func(address string) bool {
		if at, _, _ := net.SplitHostPort(address); at != host {
			return false
		}
		c, err := h.DialContext(ctx, "tcp", address)
		if err != nil {
			return false
		}
		_ = c.Close()
		return true
	})
}
