package config

import (
	"fmt"
	"net"

	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// Listener is a listen address and the name of its flag.
type Listener struct{ Flag, Address string }

// Port returns the number of the listener's port, or 0 if it is invalid or any free port will do.
func (l Listener) Port() int {
	port, _ := net.LookupPort("tcp", hostaddr.PortOf(l.Address))
	return port
}

// NeedsClusterPorts reports whether the start fails if the cluster or the gossip port is unavailable.
func (c *Config) NeedsClusterPorts() bool { return !c.IsStandalone() || c.SetsClusterPorts() }

// Listeners returns the listeners without which the replica does not start.
func (c *Config) Listeners() []Listener {
	all := []Listener{{"tcp-address", c.TCPAddress}, {"http-address", c.HTTPAddress}}
	if c.NeedsClusterPorts() {
		all = append(all, Listener{"cluster-address", c.ClusterAddress}, Listener{"gossip-address", c.GossipAddress})
	}
	return all
}

// Clashes returns an error for each pair of listeners that would compete for a port. It resolves no hostname.
func Clashes(listeners []Listener) (errs []error) {
	for i, a := range listeners {
		for _, b := range listeners[i+1:] {
			host, other := hostaddr.HostOf(a.Address), hostaddr.HostOf(b.Address)
			overlap := host == other || everyInterface(host) || everyInterface(other)
			if port := a.Port(); overlap && port != 0 && port == b.Port() {
				errs = append(errs, fmt.Errorf("-%s and -%s: both are %d", a.Flag, b.Flag, port))
			}
		}
	}
	return errs
}

func everyInterface(host string) bool { return host == "" || host == "0.0.0.0" || host == "::" }
