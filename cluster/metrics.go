package cluster

import (
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/measure"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func (n *Node) registerMetrics() {
	n.measures.Register(n.settings.Metrics)
	measure.RegisterNode(n.settings.Metrics, measure.Node{
		Ready:       func() bool { ok, _ := n.Ready(); return ok },
		HasLeader:   func() bool { known, _ := replication{n}.Leader(); return known },
		IsLeader:    func() bool { r := n.replica.Load(); return r != nil && r.terms.Term().Own },
		LastContact: n.lastContactSeconds,
		Findings:    n.findings,
		Registry:    n.registry,
		Journal:     n.journal,
		Local:       n.local,
	})
}

func (n *Node) lastContactSeconds() float64 {
	if _, _, _, age := n.Position(); age >= 0 {
		return age.Seconds()
	}
	return time.Since(n.created).Seconds()
}

// findings returns the findings that have not been resolved. It does not block.
func (n *Node) findings() []api.Finding {
	if r := n.replica.Load(); r != nil {
		return r.watcher.Findings()
	}
	return n.statusWithoutRaft().Findings
}

func (r *Replica) attachMetrics() {
	r.measures.Attach(&measure.Replica{
		ID:         r.data.ID,
		Raft:       r.raft,
		Log:        r.stores.Counted,
		Servers:    r.servers,
		Leadership: r.terms,
		Directory:  r.directory,
		Peers:      r.peers,
		Detector:   r.detector,
		Members:    r.members,
		Gossip:     r.gossip,
		Local:      r.raftStats,
		Watcher:    r.watcher,
	})
}
