package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/files/reload"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/listen/dualport"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/listen/wrongport"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
	"github.com/raftlookupd/raftlookupd/internal/networks"
	"github.com/raftlookupd/raftlookupd/tcpproto"
)

// handshakeTimeout bounds the first byte of a connection, and its TLS handshake. It is that of nsqd's protocol magic.
const handshakeTimeout = 5 * time.Second

// loadFiles reads the auth file, the networks file, and the certificates of the ports, if there are any.
func (d *Daemon) loadFiles() (err error) {
	if c := d.cfg.ClusterTLS; c.Mode == api.TLSPrefer || c.Mode == api.TLSRequire {
		if d.peers, err = certs.NewPeers(certs.Files{Cert: c.Cert, Key: c.Key, CA: c.CA}, c.Name); err != nil {
			return fmt.Errorf("set up TLS between replicas: %w", err)
		}
		d.peers.Required, d.peers.Counters = c.Mode == api.TLSRequire, &d.counters
	}
	if d.cfg.Security.AuthFile != "" {
		if d.auth, err = auth.Open(d.cfg.Security.AuthFile); err != nil {
			return err
		}
	}
	if d.cfg.Security.NetworksFile != "" {
		if d.networks, err = networks.Open(d.cfg.Security.NetworksFile); err != nil {
			return err
		}
	}
	if d.cfg.Security.Cert == "" {
		return nil
	}
	loaded, err := certs.NewServer(d.files(), clientAuth(d.cfg.Security), minVersion(d.cfg.Security.MinVersion))
	if err != nil {
		return fmt.Errorf("set up TLS: %w", err)
	}
	d.certs = loaded
	return nil
}

// files returns the files with which this replica and NSQ's programs know each other.
func (d *Daemon) files() certs.Files {
	return certs.Files{Cert: d.cfg.Security.Cert, Key: d.cfg.Security.Key, CA: d.cfg.Security.CA}
}

// clientAuth returns what crypto/tls does with the certificates of clients.
func clientAuth(c config.Security) tls.ClientAuthType {
	switch {
	case c.ClientAuth == "require-verify":
		return tls.RequireAndVerifyClientCert
	case c.ClientAuth == "require" && c.CA == "":
		return tls.RequireAnyClientCert
	case c.ClientAuth == "require":
		return tls.RequireAndVerifyClientCert // with a CA at hand, an unknown certificate is worth nothing
	case c.CA != "":
		return tls.VerifyClientCertIfGiven
	case c.ClientAuth == "request":
		return tls.RequestClientCert
	}
	return tls.NoClientCert
}

func minVersion(name string) uint16 {
	return map[string]uint16{
		"tls1.0": tls.VersionTLS10,
		"tls1.1": tls.VersionTLS11,
		"tls1.2": tls.VersionTLS12,
		"tls1.3": tls.VersionTLS13,
	}[name]
}

// tcpListener returns the listener for nsqds.
func (d *Daemon) tcpListener() net.Listener {
	proxies, required := prefixes(d.cfg.Security.ProxyProtocolFrom), d.cfg.Security.Required
	l := d.limited(d.tcpPort, gate.Config{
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
	l := wrongport.HTTP(d.limited(d.httpPort, gate.Config{Name: "HTTP"}), tcpproto.WrongPort(nsqds),
		"it is an nsqd, and this port is for HTTP: nsqds must connect to "+nsqds,
		gate.NewRefusals("HTTP", d.log, nil, nil))
	return d.withTLS(l, dualport.Config{Name: "HTTP"})
}

// limited returns a listener that accepts as many connections as are allowed. It is below TLS and
// the PROXY protocol, so that connections count before they have sent anything.
func (d *Daemon) limited(l net.Listener, c gate.Config) net.Listener {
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

// nsqds returns the name of an nsqd for each IP address from which one is connected.
func (d *Daemon) nsqds() map[netip.Addr]string {
	names := make(map[netip.Addr]string)
	state, err := d.replica.ReadFresh(context.Background(), consistency.Local, "")
	if err != nil {
		return names
	}
	for _, p := range state.Producers() {
		if address, err := netip.ParseAddrPort(p.RemoteAddress); err == nil {
			names[address.Addr().Unmap()] = net.JoinHostPort(p.BroadcastAddress, strconv.Itoa(p.HTTPPort))
		}
	}
	return names
}

// channelsOf returns what package channelcheck creates at nsqds: the channels of each topic. It
// returns nil if that is off. The read is linearizable, so that no channel comes back that has been
// deleted.
func (d *Daemon) channelsOf() func(context.Context) (channels func(topic string) []string, err error) {
	if !d.cfg.Nsqds.CreateChannels {
		return nil
	}
	return func(ctx context.Context) (func(string) []string, error) {
		state, err := d.replica.ReadFresh(ctx, consistency.Linearizable, "")
		if err != nil {
			return nil, err
		}
		return state.ChannelNames, nil
	}
}

// prefixes returns networks that have been validated.
func prefixes(networks []string) gate.Networks {
	var all gate.Networks
	for _, network := range networks {
		all = append(all, netip.MustParsePrefix(network))
	}
	return all
}

// Reload reads the certificates, the auth file and the networks file again. It does not wait, and
// may be called from any goroutine.
func (d *Daemon) Reload() {
	select {
	case d.reload <- struct{}{}:
	default: // one reload is due already
	}
}

// certificate is a certificate in use that is read from files.
type certificate interface {
	Reload() (changed bool, err error)
	Leaf() *x509.Certificate
}

// peerCertificate is the certificate that a replica shows to others.
type peerCertificate struct {
	*certs.Peers
	replica *cluster.Replica
}

// Reload implements certificate.
func (c peerCertificate) Reload() (changed bool, err error) { return c.replica.Reload() }

// clientCertificate is the certificate that a replica shows to clients.
type clientCertificate struct {
	*certs.Server
	daemon *Daemon
}

// Reload implements certificate.
func (c clientCertificate) Reload() (changed bool, err error) {
	defer c.daemon.showCA() // also when only the CA's file has changed
	return c.Server.Reload()
}

// showCA tells the status page which file lookupctl needs to trust this replica.
func (d *Daemon) showCA() {
	if d.certs != nil {
		// the last is its own CA if it is self-signed
		file := d.certs.CAFile(d.cfg.Security.CA, d.cfg.ClusterTLS.CA, d.cfg.Security.Cert)
		d.http.CAFile.Store(&file)
	}
}

// watchCertificate returns a source that also warns before the certificate expires.
func (d *Daemon) watchCertificate(what, file string, c certificate) reload.Source {
	var expiry certs.Expiry
	return reload.Source{
		What: what,
		Reload: func() (bool, error) {
			changed, err := c.Reload()
			switch {
			case err != nil:
				d.counters.Add(counters.Reloads, "failed")
			case changed:
				d.counters.Add(counters.Reloads, "ok")
			}
			if warning := expiry.Check(c.Leaf().NotAfter, time.Now()); warning != "" {
				d.log.Warn("the certificate "+warning, "file", file)
			}
			return changed, err
		},
	}
}

// describe adds to the replica's report what it does not know itself: about its certificate for
// clients, and the channels of nsqds.
func (d *Daemon) describe(s *findings.Report) {
	s.Lacking = d.channels.Load().Lacking()
	if d.certs != nil {
		s.HTTPUntil = d.certs.Leaf().NotAfter
		s.HTTPFrom = d.certs.Leaf().NotBefore
		plain, failed := d.tlsClients.Recent()
		s.ClientTLS = api.ClientTLS{
			Enabled:             true,
			Required:            d.cfg.Security.Required != "false",
			CertificateRequired: d.cfg.Security.RequiresClientCertificate(),
			ObservedMS:          s.UptimeMS,
			Plain:               plain,
			Failed:              failed,
		}
	}
}

// plainRequestRecorder returns the function that records plain HTTP clients. It is nil without a
// certificate, when every client is plain and recording them would only slow down lookups.
func (d *Daemon) plainRequestRecorder() func(*http.Request) {
	if d.certs == nil {
		return nil
	}
	return d.tlsClients.RecordPlain
}

// registerMetrics adds the metrics of the replica and of the certificates to the registry. The servers add their own.
// Prometheus counts times in seconds (wall clock: people read them).
func (d *Daemon) registerMetrics() {
	cluster.RegisterMetrics(d.metrics, d.replica)
	d.metrics.MustRegister(metrics.Gauge("raftlookupd_tls_certificate_not_after_timestamp_seconds",
		"When a certificate in use expires: that for clients, or that for other replicas.", func(show metrics.Show) {
			if d.certs != nil {
				show(float64(d.certs.Leaf().NotAfter.Unix()), "clients")
			}
			if d.peers != nil {
				show(float64(d.peers.Leaf().NotAfter.Unix()), "replicas")
			}
		}, "usage"))
}

// watchFiles reloads files when they change and when Reload is called, until ctx ends.
func (d *Daemon) watchFiles(ctx context.Context) error {
	var sources []reload.Source
	if d.certs != nil {
		sources = append(sources,
			d.watchCertificate("certificate of the HTTP and TCP ports", d.cfg.Security.Cert,
				clientCertificate{d.certs, d}))
	}
	switch {
	case d.peers != nil: // Replica.Reload reads the gossip keys too
		sources = append(sources,
			d.watchCertificate("certificate of the cluster port", d.cfg.ClusterTLS.Cert,
				peerCertificate{d.peers, d.replica}))
	case d.cfg.ClusterTLS.GossipKeys != "":
		sources = append(sources, reload.Source{What: "gossip keys", Reload: d.replica.Reload})
	}
	if d.auth != nil {
		sources = append(sources, reload.Source{What: "auth file", Reload: d.auth.Reload})
	}
	if d.cfg.Security.NetworksFile != "" {
		sources = append(sources, reload.Source{What: "networks file", Reload: d.networks.Reload})
	}
	return reload.Watch(ctx, d.log, d.reload, d.withFileWarnings(sources)...)
}
