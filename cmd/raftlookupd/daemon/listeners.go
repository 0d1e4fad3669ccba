package daemon

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/listen/dualport"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/listen/wrongport"
	"github.com/raftlookupd/raftlookupd/tcpproto"
)

// handshakeTimeout bounds the first byte of a connection, and its TLS handshake. It is that of nsqd's protocol magic.
const handshakeTimeout = 5 * time.Second

// loopback is where a replica listens for others that cannot come.
const loopback = "127.0.0.1"

// listeners are opened before anything else, so that a port that is in use costs nothing.
type listeners struct {
	tcpPort, httpPort, clusterPort net.Listener
	whyUnreachable                 string // why other replicas cannot reach this one, "" if they can; see fallBackToLoopback
}

func (d *Daemon) listen() error {
	d.whyUnreachable = ""
	for _, l := range []struct {
		to            *net.Listener
		what, address string
	}{
		{&d.tcpPort, "for nsqd on -tcp-address", d.cfg.TCPAddress},
		{&d.httpPort, "for HTTP on -http-address", d.cfg.HTTPAddress},
		{&d.clusterPort, "for replicas on -cluster-address", d.cfg.ClusterAddress},
	} {
		made, err := d.host.Listen("tcp", l.address)
		if l.to == &d.clusterPort {
			made, err = d.fallBackToLoopback(made, err)
		}
		if err != nil {
			return errors.Join(fmt.Errorf("listen %s %s: %w", l.what, l.address, err), d.close())
		}
		*l.to = made
	}
	return nil
}

// close closes the listeners that are open.
func (l listeners) close() error {
	var errs []error
	for _, made := range []net.Listener{l.tcpPort, l.httpPort, l.clusterPort} {
		if made != nil {
			errs = append(errs, made.Close())
		}
	}
	return errors.Join(errs...)
}

// fallBackToLoopback returns what net.Listen has returned for the cluster port, unless that port or the
// one for gossip is in use and the replica needs neither: it is to have no others, and both have
// their default addresses. Then it listens where no other replica can connect, and sets closed.
func (d *Daemon) fallBackToLoopback(made net.Listener, err error) (net.Listener, error) {
	preset := config.Default("")
	if !d.standalone() || d.isSet("cluster-address", d.cfg.ClusterAddress, preset.ClusterAddress) ||
		d.isSet("gossip-address", d.cfg.GossipAddress, preset.GossipAddress) {
		return made, err
	}
	if err == nil {
		if err = d.checkGossipPort(d.cfg.GossipAddress); err == nil {
			return made, nil
		}
		_ = made.Close()
	}
	d.whyUnreachable = err.Error()
	d.log.Warn("no other replica can join this one, because it cannot use a port for replicas", "error", err)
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

// keepPorts writes the ports in use into the configuration, so that they stay the same after a restart.
func (d *Daemon) keepPorts() {
	d.cfg.TCPAddress, d.cfg.HTTPAddress = withPort(d.cfg.TCPAddress, portOf(d.tcpPort)),
		withPort(d.cfg.HTTPAddress, portOf(d.httpPort))
	if d.whyUnreachable != "" {
		return
	}
	d.cfg.ClusterAddress = withPort(d.cfg.ClusterAddress, portOf(d.clusterPort))
	d.cfg.GossipAddress = withPort(d.cfg.GossipAddress, d.replica.GossipPort())
}

// withPort returns the address with another port.
func withPort(address string, port int) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address // does not happen, because a listener has that address
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

func portOf(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

// tcpListener returns the listener for nsqds.
func (d *Daemon) tcpListener() net.Listener {
	proxies, required := prefixes(d.cfg.Security.ProxyProtocolFrom), d.cfg.Security.Required
	l := d.withLimits(d.tcpPort, gate.Config{
		Name:    "TCP",
		Allow:   prefixes(d.cfg.Security.AllowNsqd),
		Proxies: proxies,
		Answer:  tcpproto.Refusal(),
	})
	return d.withTLS(l, dualport.Config{
		Name:      "TCP",
		TLSOnly:   required == "all" || required == "tcp-https",
		ProxyFrom: proxies,
	})
}

// httpListener returns the listener for HTTP.
func (d *Daemon) httpListener() net.Listener {
	nsqds := d.Addresses().TCP
	l := wrongport.HTTP(d.withLimits(d.httpPort, gate.Config{Name: "HTTP"}), tcpproto.WrongPort(nsqds),
		"it is an nsqd, and this port is for HTTP: nsqds must connect to "+nsqds,
		gate.NewRefusals("HTTP", d.log, nil, nil))
	return d.withTLS(l, dualport.Config{Name: "HTTP"})
}

// withLimits returns a listener that accepts as many connections as are allowed. It is below TLS and
// the PROXY protocol, so that connections count before they have sent anything.
func (d *Daemon) withLimits(l net.Listener, c gate.Config) net.Listener {
	c.Max, c.MaxPerAddress = d.cfg.Security.MaxConnections, d.cfg.Security.MaxConnectionsPerAddress
	c.Logger, c.Counters = d.log, &d.counters
	return gate.New(c).Listen(l)
}

// withTLS returns a listener that accepts both TLS and plain connections, and the PROXY protocol.
// It returns l if neither is configured.
func (d *Daemon) withTLS(l net.Listener, c dualport.Config) net.Listener {
	if d.certs == nil && len(c.ProxyFrom) == 0 {
		return l
	}
	if d.certs != nil {
		c.TLS = d.certs.Config()
	}
	c.Timeout, c.Logger, c.FlagNames = handshakeTimeout, d.log, certs.ForClients
	c.FlagNames.TLSOnly = "-tls-required=" + d.cfg.Security.Required +
		" refuses that, though nsqd speaks no TLS here by itself: run a TLS client beside it, " +
		"or set -tls-required=true, which only redirects HTTP"
	c.Counters = &d.counters
	c.OnFailure = d.tlsClients.RecordFailure
	return dualport.New(l, c)
}

// prefixes returns networks that have been validated.
func prefixes(networks []string) gate.Networks {
	var all gate.Networks
	for _, network := range networks {
		all = append(all, netip.MustParsePrefix(network))
	}
	return all
}
