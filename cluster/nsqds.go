package cluster

import (
	"net/netip"
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster/internal/report"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// OfflineNsqds returns the broadcast_address:tcp_port of each nsqd that is offline in a state, by the rule of the
// findings. It scans the history and all topics.
func (n *Node) OfflineNsqds(state *fsm.State) []string { return report.Offline(state) }

// MachineOf returns the IP address at which this replica reaches another, which is invalid if it knows none. It does
// not block.
func (n *Node) MachineOf(replicaID string) netip.Addr {
	if r := n.replica.Load(); r != nil {
		addresses := r.peers.Addresses(replicaID)
		for _, address := range slices.Concat(addresses, r.peers.LastIPs(addresses)) {
			if to, err := netip.ParseAddrPort(address); err == nil {
				return to.Addr().Unmap()
			}
		}
	}
	return netip.Addr{}
}
