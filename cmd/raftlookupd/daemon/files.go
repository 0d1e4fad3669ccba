package daemon

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cmd/internal/startfiles"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/reload"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// loadFiles reads the files that the configuration names, and returns the first error.
func (d *Daemon) loadFiles() error {
	d.mounts = newMountCheck(d.cfg, reload.MountTable)
	d.access = newAccessFiles(d.cfg.Security)
	files, errs := startfiles.Load(d.cfg)
	if len(errs) > 0 {
		return errs[0]
	}
	d.peers, d.certs, d.auth = files.ClusterTLS, files.ClientTLS, files.Auth
	d.networks = cmp.Or(files.Networks, d.networks)
	if d.peers != nil {
		d.peers.Required = d.cfg.ClusterTLS.Mode == api.TLSRequire
		d.peers.Counters = &d.counters
	}
	d.checkFiles()
	return nil
}

// Reload makes the daemon reread its certificates, gossip keys, auth file and networks file. Reload
// does not wait for the files to be read, and is safe for concurrent use.
func (d *Daemon) Reload() { await.Wake(d.reloadRequests) }

// certificate is a certificate that can be reloaded from its files.
type certificate interface {
	Reload() (changed bool, err error)
	Validity(now time.Time) certs.Validity
}

// peerCertificate is the certificate that a replica presents to other replicas.
type peerCertificate struct {
	*certs.Peers
	node *cluster.Node
}

// Reload implements certificate.
func (c peerCertificate) Reload() (changed bool, err error) { return c.node.Reload() }

// clientCertificate is the certificate that a replica presents to clients and nsqds.
type clientCertificate struct {
	*certs.Server
	daemon *Daemon
}

// Reload implements certificate.
func (c clientCertificate) Reload() (changed bool, err error) {
	defer c.daemon.publishCAFile() // The CA file may have changed even if the certificate has not.
	changed, err = c.Server.Reload()
	if errors.As(err, new(certs.CAFileError)) {
		c.daemon.access.clientCAs.recordReload(err)
	} else {
		c.daemon.access.clientCAs.recordReload(nil)
	}
	return changed, err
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
// about to expire or is not valid yet.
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
			now := time.Now()
			if warning := expiry.Check(c.Validity(now), now); warning != "" {
				d.log.Warn(warning, "file", file)
			}
			return changed, err
		},
	}
}

func (d *Daemon) reloadAuth() (changed bool, err error) {
	changed, err = d.auth.Reload()
	d.access.auth.recordReload(err)
	return changed, err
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
	case d.peers != nil: // Node.Reload also reads the gossip keys.
		sources = append(sources,
			d.watchCertificate("certificate of the cluster port", d.cfg.ClusterTLS.Cert,
				peerCertificate{d.peers, d.node}))
	case d.cfg.ClusterTLS.GossipKeys != "":
		sources = append(sources, reload.Source{What: "gossip keys", Reload: d.node.Reload})
	}
	if d.auth != nil {
		sources = append(sources, reload.Source{What: "auth file", Reload: d.reloadAuth})
	}
	if d.cfg.Security.NetworksFile != "" {
		sources = append(sources, reload.Source{What: "networks file", Reload: d.networks.Reload})
	}
	return reload.Watch(ctx, d.log, d.reloadRequests, d.checkFiles, d.withFileWarnings(sources)...)
}
