package network

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// LookUp resolves a name of this machine.
type LookUp func(ctx context.Context, name string) []netip.Addr

// FindAddress fills in the advertised addresses that were not configured, and may block on DNS.
// seedAddrs lists the gossip addresses of other replicas.
//
// Gossip needs an IP address that other replicas can reach. Many systems resolve their own hostname
// to the loopback address 127.0.1.1. FindAddress replaces such a name with a local address from
// which the seeds are reachable.
func (n *Network) FindAddress(ctx context.Context, h host.Host, seedAddrs []string, resolve LookUp) {
	n.configured = n.advertised()
	n.guessed, n.unrouted, n.source = false, false, netip.Addr{}
	// A stale DNS record would make a former address look like the outer address of a NAT.
	lookUp := func(ctx context.Context, name string) []netip.Addr {
		return slices.DeleteFunc(slices.Clone(resolve(ctx, name)), func(ip netip.Addr) bool {
			return slices.Contains(n.Former, ip) && !hostaddr.IsOwn(h, ip)
		})
	}
	n.fillIn(ctx, h, seedAddrs, lookUp)
	n.own = slices.DeleteFunc(n.advertised().ips(), func(ip netip.Addr) bool { return !hostaddr.IsOwn(h, ip) })
}

func (n *Network) advertised() advertised {
	return advertised{gossip: n.Gossip.Advertise, cluster: n.ClusterAdvertise}
}

// fillIn chooses the addresses for FindAddress.
func (n *Network) fillIn(ctx context.Context, h host.Host, seeds []string, lookUp LookUp) {
	host, port, err := net.SplitHostPort(n.Gossip.Advertise)
	if err != nil {
		host = n.Gossip.Advertise
	}
	ip, usable := canAnnounce(ctx, host, n.Gossip.Given, lookUp)
	if ip != "" {
		n.Gossip.Advertise = withPort(ip, port)
	}
	if usable && n.ClusterAdvertise != "" {
		return
	}
	facts := hostaddr.GatherFacts(ctx, h, seeds, n.Gossip.Bind, lookUp)
	n.guessed = !facts.OneHost
	n.unrouted = len(facts.ToOthers) < len(seeds) && !slices.ContainsFunc(facts.ToOthers, hostaddr.Reachable)
	chosen := facts.Choose()
	if slices.Contains(facts.ToOthers, chosen) {
		n.source = chosen
	}
	found := chosen.String()
	if !usable {
		n.Gossip.Advertise = withPort(found, port)
	}
	if n.ClusterAdvertise == "" {
		n.ClusterAdvertise = found
		if facts.Translated() {
			n.ClusterAdvertise = h.Hostname()
		}
	}
}

// CheckPorts returns an error if this replica has peers but no ports to which those peers could
// connect.
func (n *Network) CheckPorts(seeds []string) error {
	if n.Without.Ports == "" || len(seeds) == 0 {
		return nil
	}
	return fmt.Errorf(
		"this replica has peers (%s) but cannot open its cluster or gossip port: %s: free the port, or set "+
			"-cluster-address and -gossip-address", strings.Join(seeds, ", "), n.Without.Ports)
}

// withPort joins host and port. It returns just the host if port is empty.
func withPort(host, port string) string {
	if port == "" {
		return host
	}
	return net.JoinHostPort(host, port)
}

// canAnnounce reports whether gossip can advertise the given host. If the host is a DNS name,
// canAnnounce also returns the IP address to advertise. isExplicit is true if the operator
// configured the host specifically for gossip.
func canAnnounce(ctx context.Context, host string, isExplicit bool, lookUp LookUp) (ip string, ok bool) {
	if host == "" || hostaddr.IsLiteral(host) || isExplicit && hostaddr.IsLoopback(host) {
		return "", host != ""
	}
	ips := lookUp(ctx, host)
	if i := slices.IndexFunc(ips, hostaddr.Reachable); i >= 0 {
		return ips[i].String(), true
	}
	return "", isExplicit && len(ips) == 0 // Let gossip.Start report that the name does not resolve.
}
