package cluster

import (
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// deployment implements local.Deployment. It keeps the layout in the peer table.
type deployment struct{ *Node }

func (n deployment) SharesAddress() bool {
	r := n.replica.Load()
	if r == nil {
		return false
	}
	own := r.self.meta()
	return slices.ContainsFunc(r.members.All(), func(m gossip.Member) bool {
		// Gossip takes a while to notice that the replica that this one replaces is dead.
		isPredecessor := m.Name == own.Name || m.ClusterAddress() == own.ClusterAddress()
		return m.Alive && m.Host == own.Host && m.HTTP == own.HTTP && !isPredecessor
	})
}

func (n deployment) Layout() diag.Layout {
	if r := n.replica.Load(); r != nil {
		return r.peers.Layout()
	}
	if stored := n.storedPeers.Load(); stored != nil {
		return stored.table.Layout()
	}
	return diag.LayoutUnknown
}

func (n deployment) SetLayout(layout diag.Layout) {
	if r := n.replica.Load(); r != nil {
		r.peers.SetLayout(layout)
	}
}
