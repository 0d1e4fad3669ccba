package cluster

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/cluster/internal/measure"
)

// RegisterMetrics registers a replica's metrics with Prometheus.
func RegisterMetrics(to prometheus.Registerer, r *Replica) {
	r.measures.Register(to, measure.Replica{
		ID:         r.data.ID,
		Name:       r.data.Name,
		Started:    r.reads.Started,
		Ready:      func() bool { ok, _ := r.Ready(); return ok },
		Raft:       r.raft,
		Log:        r.stores.Counted,
		Servers:    r.servers,
		Leadership: r.leadership,
		Directory:  r.directory,
		Peers:      r.peers,
		Detector:   r.detector,
		Members:    r.members,
		Gossip:     r.gossip,
		Registry:   r.registry,
		Journal:    r.journal,
		Overlay:    r.local,
		Local:      r.raftStats,
		Reads:      r.reads,
		Watcher:    r.watcher,
	})
}
