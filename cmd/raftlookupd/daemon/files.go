package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/httpapi/networks"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/files/reload"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// loadFiles reads the certificates, the auth file and the networks file. Files that are not
// configured are skipped.
func (d *Daemon) loadFiles() (err error) {
	if c := d.cfg.ClusterTLS; c.Mode == api.TLSPrefer || c.Mode == api.TLSRequire {
		if d.peers, err = certs.NewPeers(certs.Files{Cert: c.Cert, Key: c.Key, CA: c.CA}, c.Name); err != nil {
			return fmt.Errorf("set up TLS between replicas: %w", err)
		}
		d.peers.Required = c.Mode == api.TLSRequire
		d.peers.Counters = &d.counters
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
	loaded, err := certs.NewServer(d.clientTLSFiles(), clientAuth(d.cfg.Security),
		minVersion(d.cfg.Security.MinVersion))
	if err != nil {
		return fmt.Errorf("set up TLS: %w", err)
	}
	d.certs = loaded
	return nil
}

// clientTLSFiles returns the TLS files of the TCP and HTTP ports. The daemon also uses them when it
// calls nsqds.
func (d *Daemon) clientTLSFiles() certs.Files {
	return certs.Files{Cert: d.cfg.Security.Cert, Key: d.cfg.Security.Key, CA: d.cfg.Security.CA}
}

// clientAuth translates -tls-client-auth-policy into a policy of crypto/tls.
func clientAuth(c config.Security) tls.ClientAuthType {
	switch {
	case c.ClientAuth == "require-verify":
		return tls.RequireAndVerifyClientCert
	case c.ClientAuth == "require" && c.CA == "":
		return tls.RequireAnyClientCert
	case c.ClientAuth == "require":
		return tls.RequireAndVerifyClientCert // With a CA configured, client certificates must be verified.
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

// Reload makes the daemon reread its certificates, gossip keys, auth file and networks file. Reload
// does not wait for the files to be read, and is safe for concurrent use.
func (d *Daemon) Reload() {
	select {
	case d.reload <- struct{}{}:
	default: // A reload is already pending.
	}
}

// certificate is a certificate that can be reloaded from its files.
type certificate interface {
	Reload() (changed bool, err error)
	Leaf() *x509.Certificate
}

// peerCertificate is the certificate that a replica presents to other replicas.
type peerCertificate struct {
	*certs.Peers
	replica *cluster.Replica
}

// Reload implements certificate.
func (c peerCertificate) Reload() (changed bool, err error) { return c.replica.Reload() }

// clientCertificate is the certificate that a replica presents to clients and nsqds.
type clientCertificate struct {
	*certs.Server
	daemon *Daemon
}

// Reload implements certificate.
func (c clientCertificate) Reload() (changed bool, err error) {
	defer c.daemon.publishCAFile() // The CA file may have changed even if the certificate has not.
	return c.Server.Reload()
}

// publishCAFile tells the console which CA file lookupctl needs in order to trust this replica.
func (d *Daemon) publishCAFile() {
	if d.certs != nil {
		// The certificate itself is a candidate, because a self-signed certificate is its own CA.
		file := d.certs.CAFile(d.cfg.Security.CA, d.cfg.ClusterTLS.CA, d.cfg.Security.Cert)
		d.http.CAFile.Store(&file)
	}
}

// watchCertificate returns a source that reloads a certificate, and warns when the certificate is
// about to expire.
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

// watchFiles reloads files when they change and when Reload is called, until ctx is canceled.
func (d *Daemon) watchFiles(ctx context.Context) error {
	var sources []reload.Source
	if d.certs != nil {
		sources = append(sources,
			d.watchCertificate("certificate of the HTTP and TCP ports", d.cfg.Security.Cert,
				clientCertificate{d.certs, d}))
	}
	switch {
	case d.peers != nil: // Replica.Reload also reads the gossip keys.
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
