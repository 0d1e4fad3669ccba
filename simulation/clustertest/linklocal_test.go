package clustertest

import "testing"

// Gossip cannot use a link-local address, so the cluster ports do not follow the HTTP port there.
func TestLinkLocalHTTPPortKeepsTheClusterPortsOnLoopback(t *testing.T) {
	simulate(t, func(w *world) {
		const routable, linkLocal = "10.9.0.1", "169.254.7.1"
		r := w.Install(w.Net.Add("r1", routable, linkLocal), "-http-address="+linkLocal+":4161")
		w.startPrivate(r)
		w.checkClusterPorts(routable, false)
		w.checkClusterPorts(linkLocal, false)
		w.awaitLine(r, "other replicas can connect only at 127.0.0.1")
	})
}
