package daemon

import (
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/datapath"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// loopback is where a standalone replica listens when its default cluster ports are in use.
const loopback = "127.0.0.1"

// exposure ranks listen addresses by who can connect to them.
type exposure int

const (
	thisMachine exposure = iota
	privateNetwork
	publicNetwork
	everyInterface
)

func exposureOf(address string) exposure {
	ip, err := netip.ParseAddr(hostaddr.HostOf(address))
	switch {
	case hostaddr.HostOf(address) == "" || hostaddr.IsUnspecified(address):
		return everyInterface
	case hostaddr.IsLoopback(address):
		return thisMachine
	case err == nil && hostaddr.Reachable(ip) && !ip.IsPrivate():
		return publicNetwork
	}
	return privateNetwork
}

// chooseClusterAddresses decides where the cluster and gossip ports listen, once the HTTP port is open.
// Whoever reaches them can join and then delete topics, as through the HTTP port, so a replica that has no
// use for them opens them no more widely than that port. It may read the data path.
func (d *Daemon) chooseClusterAddresses() {
	d.clusterAddress, d.gossipAddress = d.cfg.ClusterAddress, d.cfg.GossipAddress
	http := d.httpPort.Addr().String()
	if exposureOf(http) >= d.clusterExposure() || d.isForCluster() {
		return
	}
	host := hostaddr.HostOf(http)
	if ip, err := netip.ParseAddr(host); err != nil || ip.IsLinkLocalUnicast() {
		host = loopback // Gossip cannot use an address with a zone.
	}
	d.clusterAddress, d.gossipAddress = withHost(d.clusterAddress, host), withHost(d.gossipAddress, host)
	d.log.Info("like HTTP clients, other replicas can connect only at " + host +
		"; to change that, set -cluster-address and -gossip-address")
}

func (d *Daemon) clusterExposure() exposure {
	return max(exposureOf(d.clusterAddress), exposureOf(d.gossipAddress))
}

// warnAboutOpenPorts logs one warning if the cluster ports offer a way around the restrictions of the HTTP port.
func (d *Daemon) warnAboutOpenPorts() {
	protected := d.cfg.ClusterTLS.Mode == api.TLSRequire || d.cfg.ClusterTLS.GossipKeys != "" ||
		d.whyUnreachable != "" || d.clusterExposure() == thisMachine
	httpIsStricter := d.auth != nil || d.cfg.Security.RequiresClientCertificate() ||
		exposureOf(d.httpPort.Addr().String()) < d.clusterExposure()
	if d.warnedOfOpenPorts || protected || !httpIsStricter {
		return
	}
	d.warnedOfOpenPorts = true
	d.log.Warn("the cluster ports are open more widely than the HTTP port: any replica that reaches them can join "+
		"and change the registry without authentication",
		"cluster_address", d.clusterAddress, "gossip_address", d.gossipAddress,
		"do", "protect them with -cluster-tls=require or -gossip-key-file, or set -cluster-address and "+
			"-gossip-address to an address that only replicas can reach (127.0.0.1 for a standalone replica)")
}

// isForCluster reports whether this replica is meant for a cluster, judging by its flags and its stored
// peers. Peers at loopback addresses do not count, because they need no open port.
func (d *Daemon) isForCluster() bool {
	if !d.standalone() || d.cfg.Given("bootstrap-expect") || d.clusterPortsAreSet() ||
		d.cfg.Given("cluster-advertise-address") || d.cfg.Given("gossip-advertise-address") ||
		d.cfg.ClusterTLS.Mode.Enabled() || d.cfg.ClusterTLS.GossipKeys != "" {
		return true
	}
	_, peers := datapath.Stored(d.cfg.DataPath)
	return slices.ContainsFunc(peers, func(address string) bool { return !hostaddr.IsLoopback(address) })
}

func (d *Daemon) clusterPortsAreSet() bool {
	preset := config.Default("")
	return d.isSet("cluster-address", d.cfg.ClusterAddress, preset.ClusterAddress) ||
		d.isSet("gossip-address", d.cfg.GossipAddress, preset.GossipAddress)
}

// withHost replaces the host of a valid listen address.
func withHost(address, host string) string {
	_, port, _ := net.SplitHostPort(address)
	return net.JoinHostPort(host, port)
}

// fallBackToLoopback takes the cluster port's listener and the error from opening it, and normally
// returns both unchanged. The exception is a standalone replica with default addresses, which needs
// neither the cluster port nor the gossip port. If either port is in use, fallBackToLoopback
// listens on a free loopback port instead, and sets whyUnreachable.
func (d *Daemon) fallBackToLoopback(made net.Listener, err error) (net.Listener, error) {
	if !d.standalone() || d.clusterPortsAreSet() {
		return made, err
	}
	if err == nil {
		if err = d.checkGossipPort(d.gossipAddress); err == nil {
			return made, nil
		}
		_ = made.Close()
	}
	d.whyUnreachable = err.Error()
	d.log.Warn("no other replica can join this one, because the cluster or gossip port is unavailable", "error", err)
	return d.host.Listen("tcp", loopback+":0")
}

// checkGossipPort returns an error if gossip cannot listen on an address.
func (d *Daemon) checkGossipPort(address string) error {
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
