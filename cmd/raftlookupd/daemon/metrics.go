package daemon

import (
	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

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

// registerCertificateStart adds the metric from which alerts compute a certificate's lifetime
// (wall clock: Prometheus counts seconds since 1970).
func (d *Daemon) registerCertificateStart() {
	d.metrics.MustRegister(metrics.Gauge("raftlookupd_tls_certificate_not_before_timestamp_seconds",
		"When a certificate in use became valid.", func(show metrics.Show) {
			if d.certs != nil {
				show(float64(d.certs.Leaf().NotBefore.Unix()), "clients")
			}
			if d.peers != nil {
				show(float64(d.peers.Leaf().NotBefore.Unix()), "replicas")
			}
		}, "usage"))
}
