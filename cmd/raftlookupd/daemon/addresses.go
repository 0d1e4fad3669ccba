package daemon

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/datapath"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/predecessor"
)

func (d *Daemon) clientPorts() cluster.ClientPorts {
	return cluster.ClientPorts{
		Host:     d.broadcast(),
		TCP:      portOf(d.tcpPort),
		HTTP:     portOf(d.httpPort),
		Describe: d.describe,
	}
}

// network returns the replica's listener and the addresses that it advertises.
func (d *Daemon) network() cluster.Network {
	n := cluster.Network{
		Listener:      d.clusterPort,
		TLS:           d.peers,
		GossipKeyFile: d.cfg.ClusterTLS.GossipKeys,
		Clients:       d.clientPorts(),
		Without:       cluster.Without{Ports: d.whyUnreachable, Disk: d.temporary},
	}
	n.Clients.Migration = d.currentMigration()
	if d.replica != nil {
		n.Former = d.replica.OwnAddresses()
	}
	if d.whyUnreachable != "" {
		n.ClusterAdvertise = loopback
		n.Gossip = cluster.GossipConfig{Bind: loopback + ":0", Advertise: loopback, Given: true}
		return n
	}
	broadcast := d.explicitAddress("broadcast-address", d.cfg.BroadcastAddress, d.presetHost())
	if hostaddr.IsLoopback(broadcast) && d.hasPeersElsewhere() {
		// nsqds are still told the loopback address, as nsqlookupd told them.
		broadcast, n.Clients.Host = "", d.ownHost()
	} else if hostaddr.IsLoopback(broadcast) {
		n.OnPeerElsewhere = func() { d.metPeerElsewhere.Store(true) }
	}
	gossip := d.explicitAddress("gossip-advertise-address", d.cfg.GossipAdvertiseAddress, d.cfg.BroadcastAddress)
	n.ClusterAdvertise = advertiseAddress(d.explicitAddress("cluster-advertise-address", d.cfg.ClusterAdvertiseAddress,
		d.cfg.BroadcastAddress), d.clusterAddress, broadcast)
	n.Gossip = cluster.GossipConfig{
		Bind:      d.gossipAddress,
		Advertise: advertiseAddress(gossip, d.gossipAddress, broadcast),
		Given:     gossip != "",
		Join:      d.cfg.Join,
	}
	return n
}

// hasPeersElsewhere reports whether the replica knows of, or looks for, replicas on other machines. It may
// block on DNS.
func (d *Daemon) hasPeersElsewhere() bool {
	_, stored := datapath.Stored(d.cfg.DataPath)
	return d.metPeerElsewhere.Load() || hostaddr.IsElsewhere(d.host, slices.Concat(stored, d.cfg.Join))
}

// currentMigration returns the state of the migration from nsqlookupd. That state is reused when
// the replica restarts within this process, so the migration continues where it left off.
func (d *Daemon) currentMigration() *predecessor.Migration {
	if d.replica != nil {
		return d.replica.Migration()
	}
	finder := predecessor.Finder{
		Hosts:  d.cfg.Join,
		Port:   portOf(d.httpPort),
		Bound:  d.httpPort.Addr().(*net.TCPAddr).AddrPort().Addr().Unmap(),
		Host:   d.host,
		IsOwn:  func(ip netip.Addr) bool { return hostaddr.IsOwn(d.host, ip) },
		LookUp: func(ctx context.Context, name string) []netip.Addr { return hostaddr.LookUp(ctx, d.host, name) },
	}
	return predecessor.NewMigration(finder, d.cfg.BootstrapExpect, d.log, &d.conditions)
}

// advertiseAddress returns the address at which other replicas reach a listener. In order of
// preference, that is the explicit advertise address, the IP address that the listener is bound to,
// or the explicit broadcast address. The caller passes "" for an address that is not set. If the
// result is "", the replica chooses an address itself.
func advertiseAddress(given, bound, broadcast string) string {
	host, _, err := net.SplitHostPort(bound)
	if given == "" && err == nil && hostaddr.IsLiteral(host) && !hostaddr.IsUnspecified(host) {
		return host
	}
	return cmp.Or(given, broadcast)
}

// CheckAnnouncement returns an error if the replica's name and addresses are too long for gossip.
func CheckAnnouncement(cfg config.Config) error {
	given := cfg.ClusterAdvertiseAddress
	if given == cfg.BroadcastAddress && !cfg.Given("cluster-advertise-address") {
		given = ""
	}
	advertised := advertiseAddress(given, cfg.ClusterAddress, cfg.BroadcastAddress)
	return cluster.CheckAnnouncement(cfg.Name, cfg.BroadcastAddress, hostaddr.HostOf(advertised), cfg.Reader)
}

// isSet reports whether the user has set an option explicitly, even to its default value.
// defaultValue is the default value.
func (d *Daemon) isSet(name, value, defaultValue string) bool {
	return value != defaultValue || d.cfg.Given(name)
}

// explicitAddress returns an option's address if the user has set it, and "" otherwise. An
// unspecified address such as 0.0.0.0 counts as not set.
func (d *Daemon) explicitAddress(name, address, preset string) string {
	if !d.isSet(name, address, preset) || hostaddr.IsUnspecified(address) {
		return ""
	}
	return address
}

// broadcast returns the host at which nsqds and clients reach this replica.
func (d *Daemon) broadcast() string {
	if d.cfg.BroadcastAddress == "" || hostaddr.IsUnspecified(d.cfg.BroadcastAddress) {
		return d.ownHost()
	}
	return d.cfg.BroadcastAddress
}

// presetHost returns the default of -broadcast-address.
func (d *Daemon) presetHost() string { return config.Default(d.host.Hostname()).BroadcastAddress }

// ownHost returns the hostname, or an IP address of this machine if the hostname cannot serve as an address.
func (d *Daemon) ownHost() string {
	if name := d.presetHost(); name != "" {
		return name
	}
	noDNS := func(context.Context, string) []netip.Addr { return nil }
	return advertiseAddress("", d.cfg.HTTPAddress,
		hostaddr.GatherFacts(context.Background(), d.host, nil, d.cfg.HTTPAddress, noDNS).Choose().String())
}

// warnAboutUnspecified logs a warning for each advertise address that is unspecified, such as
// 0.0.0.0.
func (d *Daemon) warnAboutUnspecified() {
	for _, a := range []struct{ flag, address, from, instead string }{
		{"-broadcast-address", d.cfg.BroadcastAddress, "", d.broadcast()},
		{"-cluster-advertise-address", d.cfg.ClusterAdvertiseAddress, d.cfg.BroadcastAddress,
			"an address of this machine"},
		{"-gossip-advertise-address", d.cfg.GossipAdvertiseAddress, d.cfg.BroadcastAddress,
			"an address of this machine"},
	} {
		if hostaddr.IsUnspecified(a.address) && a.address != a.from {
			d.log.Warn(a.flag+" is "+a.address+", which other machines cannot connect to; advertising "+
				a.instead+" instead",
				"do", "omit "+a.flag+", or set it to a hostname or IP address of this machine")
		}
	}
}
