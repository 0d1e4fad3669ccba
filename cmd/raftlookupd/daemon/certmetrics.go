package daemon

import "github.com/raftlookupd/raftlookupd/internal/metrics"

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
