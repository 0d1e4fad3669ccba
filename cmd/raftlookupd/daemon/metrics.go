package daemon

import (
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

// registerMetrics registers the validity periods of the certificates and the time of the last backup.
// The node and the servers register their own metrics.
//
//nolint:forbidigo // Prometheus uses Unix time.
func (d *Daemon) registerMetrics() {
	perCertificate := func(timeOf func(certs.Validity) time.Time) func(metrics.Show) {
		return func(show metrics.Show) {
			if d.certs != nil {
				show(float64(timeOf(d.certs.Validity(time.Now())).Unix()), "clients")
			}
			if d.peers != nil {
				show(float64(timeOf(d.peers.Validity(time.Now())).Unix()), "replicas")
			}
		}
	}
	d.metrics.MustRegister(metrics.Gauge("raftlookupd_tls_certificate_not_after_timestamp_seconds",
		"Earliest expiry time in the chain of each certificate in use, for clients and for other replicas.",
		perCertificate(func(v certs.Validity) time.Time { return v.Until }), "usage"))
	// Alerts compute a certificate's total lifetime from this metric.
	d.metrics.MustRegister(metrics.Gauge("raftlookupd_tls_certificate_not_before_timestamp_seconds",
		"Start of the validity period of the certificate that expires first in each chain.",
		perCertificate(func(v certs.Validity) time.Time { return v.From }), "usage"))
	d.metrics.MustRegister(metrics.Gauge("raftlookupd_backup_last_timestamp_seconds",
		"Time of the cluster's last backup, or 0 if it has never been backed up.",
		metrics.Value(func() float64 { return float64(max(0, d.lastBackup.get().Unix())) })))
}
