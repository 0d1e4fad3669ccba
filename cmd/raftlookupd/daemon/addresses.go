package daemon

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/predecessor"
)

// network returns the addresses of the replica.
func (d *Daemon) network() cluster.Network {
	n := cluster.Network{
		Listener:      d.clusterPort,
		TLS:           d.peers,
		GossipKeyFile: d.cfg.ClusterTLS.GossipKeys,
		Clients: cluster.ClientPorts{
			Host:      d.broadcast(),
			TCP:       port(d.tcpPort),
			HTTP:      port(d.httpPort),
			Describe:  d.describe,
			Migration: d.migration(),
		},
		Without: cluster.Without{Ports: d.closed, Disk: d.temporary},
	}
	if d.closed != "" {
		n.ClusterAdvertise = loopback
		n.Gossip = cluster.GossipConfig{Bind: loopback + ":0", Advertise: loopback, Given: true}
		return n
	}
	broadcast := d.given("broadcast-address", d.cfg.BroadcastAddress, d.host.Hostname())
	gossip := d.given("gossip-advertise-address", d.cfg.GossipAdvertiseAddress, d.cfg.BroadcastAddress)
	n.ClusterAdvertise = announced(d.given("cluster-advertise-address", d.cfg.ClusterAdvertiseAddress,
		d.cfg.BroadcastAddress), d.cfg.ClusterAddress, broadcast)
	n.Gossip = cluster.GossipConfig{
		Bind:      d.cfg.GossipAddress,
		Advertise: announced(gossip, d.cfg.GossipAddress, broadcast),
		Given:     gossip != "",
		Join:      d.cfg.Join,
	}
	return n
}

// migration returns this process's migration from nsqlookupds. A restart of the replica continues it.
func (d *Daemon) migration() *predecessor.Migration {
	if d.replica != nil {
		return d.replica.Migration()
	}
	finder := predecessor.Finder{
		Hosts:  d.cfg.Join,
		Port:   port(d.httpPort),
		Host:   d.host,
		IsOwn:  func(ip netip.Addr) bool { return hostaddr.IsOwn(d.host, ip) },
		LookUp: func(ctx context.Context, name string) []netip.Addr { return hostaddr.LookUp(ctx, d.host, name) },
	}
	return predecessor.NewMigration(finder, d.cfg.BootstrapExpect, d.log, &d.conditions)
}

// loopback is where a replica listens for others that cannot come.
const loopback = "127.0.0.1"

// listenAlone returns what net.Listen has returned for the cluster port, unless that port or the
// one for gossip is in use and the replica needs neither: it is to have no others, and both have
// their default addresses. Then it listens where no other replica can connect, and sets closed.
func (d *Daemon) listenAlone(made net.Listener, err error) (net.Listener, error) {
	preset := config.Default("")
	if !d.alone() || d.chosen("cluster-address", d.cfg.ClusterAddress, preset.ClusterAddress) ||
		d.chosen("gossip-address", d.cfg.GossipAddress, preset.GossipAddress) {
		return made, err
	}
	if err == nil {
		if err = d.tryGossip(d.cfg.GossipAddress); err == nil {
			return made, nil
		}
		_ = made.Close()
	}
	d.closed = err.Error()
	d.log.Warn("no other replica can join this one, because it cannot use a port for replicas", "error", err)
	return d.host.Listen("tcp", loopback+":0")
}

// tryGossip returns an error if gossip cannot listen on an address.
func (d *Daemon) tryGossip(address string) error {
	stream, err := d.host.Listen("tcp", address)
	if err != nil {
		return err
	}
	packets, err := d.host.ListenPacket("udp", address)
	if err == nil {
		err = packets.Close()
	}
	return errors.Join(err, stream.Close())
}

// announced returns the address at which other replicas reach a listener: the one that was given
// for it, or else the IP address that it is bound to, or else the broadcast address if that was
// given. An address is "" if it was not given. announced returns "" if the replica must find the
// address.
func announced(given, bound, broadcast string) string {
	host, _, err := net.SplitHostPort(bound)
	if given == "" && err == nil && hostaddr.IsLiteral(host) && !hostaddr.IsUnspecified(host) {
		return host
	}
	return cmp.Or(given, broadcast)
}

// chosen reports whether a setting was chosen, be it the default. preset is what the setting is if it was not.
func (d *Daemon) chosen(name, value, preset string) bool { return value != preset || d.cfg.Given(name) }

// given returns the address to announce of a setting if it was chosen, and "" otherwise. An address
// such as 0.0.0.0 is no choice.
func (d *Daemon) given(name, address, preset string) string {
	if !d.chosen(name, address, preset) || hostaddr.IsUnspecified(address) {
		return ""
	}
	return address
}

// broadcast returns the host at which nsqds and clients reach this replica.
func (d *Daemon) broadcast() string {
	if hostaddr.IsUnspecified(d.cfg.BroadcastAddress) {
		return d.host.Hostname()
	}
	return d.cfg.BroadcastAddress
}

// warnOfUnspecified says which addresses to announce name no machine.
func (d *Daemon) warnOfUnspecified() {
	for _, a := range []struct{ flag, address, from, instead string }{
		{"-broadcast-address", d.cfg.BroadcastAddress, "", d.broadcast()},
		{"-cluster-advertise-address", d.cfg.ClusterAdvertiseAddress, d.cfg.BroadcastAddress,
			"an address of this machine"},
		{"-gossip-advertise-address", d.cfg.GossipAdvertiseAddress, d.cfg.BroadcastAddress,
			"an address of this machine"},
	} {
		if hostaddr.IsUnspecified(a.address) && a.address != a.from {
			d.log.Warn(a.flag+" is "+a.address+", where no other machine can reach this one: announcing "+a.instead,
				"do", "leave "+a.flag+" out, or give it a name or an address of this machine")
		}
	}
}
