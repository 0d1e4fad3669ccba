package cluster

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

// findAddress sets the advertised addresses that were not configured. It may block on DNS lookups. seeds are the gossip
// addresses of other replicas.
//
// Gossip needs an IP address. Many systems resolve the hostname to 127.0.1.1 on the machine itself,
// so findAddress replaces such a name by an address from which the seeds can be reached. lookUp
// returns the addresses of names of this machine.
func (n *Network) findAddress(h host.Host, seeds []string, lookUp func(context.Context, string) []netip.Addr) {
	host, port, err := net.SplitHostPort(n.Gossip.Advertise)
	if err != nil {
		host = n.Gossip.Advertise
	}
	ip, usable := canAnnounce(host, n.Gossip.Given, lookUp)
	if ip != "" {
		n.Gossip.Advertise = withPort(ip, port)
	}
	if usable && n.ClusterAdvertise != "" {
		return
	}
	facts := hostaddr.GatherFacts(h, seeds, n.Gossip.Bind, lookUp)
	found := facts.Choose().String()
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

// checkPorts returns an error if other replicas must connect to this one and cannot.
func (n *Network) checkPorts(seeds []string) error {
	if n.Without.Ports == "" || len(seeds) == 0 {
		return nil
	}
	return fmt.Errorf(
		"this replica has others (%s), and cannot use a port for them: %s: free it, or give -cluster-address and -gossip-address", strings.Join(seeds, ", "), n.Without.Ports)
}

// withPort returns a host with a port, or alone if port is "".
func withPort(host, port string) string {
	if port == "" {
		return host
	}
	return net.JoinHostPort(host, port)
}

// canAnnounce reports whether gossip can announce a host, and returns the IP address of a name.
// given means that the host was configured for gossip, and not only for clients.
func canAnnounce(host string, given bool, lookUp func(context.Context, string) []netip.Addr) (ip string, ok bool) {
	if host == "" || hostaddr.IsLiteral(host) || given && hostaddr.IsLoopback(host) {
		return "", host != ""
	}
	ips := lookUp(context.Background(), host)
	if i := slices.IndexFunc(ips, hostaddr.Reachable); i >= 0 {
		return ips[i].String(), true
	}
	return "", given && len(ips) == 0 // then gossip.Start says what is wrong
}
