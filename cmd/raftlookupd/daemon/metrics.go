package daemon

import (
	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

// registerMetrics registers the expiry times of the certificates and the time of the last backup. The
// node and the servers register their own metrics.
//
//nolint:forbidigo // Prometheus uses Unix time.
func (d *Daemon) registerMetrics() {
	d.metrics.MustRegister(metrics.Gauge("raftlookupd_tls_certificate_not_after_timestamp_seconds",
		"Expiry time of each certificate in use, for clients and for other replicas.", func(show metrics.Show) {
			if d.certs != nil {
				show(float64(d.certs.Leaf().NotAfter.Unix()), "clients")
			}
			if d.peers != nil {
				show(float64(d.peers.Leaf().NotAfter.Unix()), "replicas")
			}
		}, "usage"))
	d.metrics.MustRegister(metrics.Gauge("raftlookupd_backup_last_timestamp_seconds",
		"Time of the cluster's last backup, or 0 if it has never been backed up.",
		metrics.Value(func() float64 { return float64(max(0, d.lastBackup.get().Unix())) })))
}

// registerCertificateStart registers the metric from which alerts compute a certificate's total
// lifetime.
//
//nolint:forbidigo // Prometheus uses Unix time.
func (d *Daemon) registerCertificateStart() {
	d.metrics.MustRegister(metrics.Gauge("raftlookupd_tls_certificate_not_before_timestamp_seconds",
		"Start of the validity period of each certificate in use.", func(show metrics.Show) {
			if d.certs != nil {
				show(float64(d.certs.Leaf().NotBefore.Unix()), "clients")
			}
			if d.peers != nil {
				show(float64(d.peers.Leaf().NotBefore.Unix()), "replicas")
			}
		}, "usage"))
}
