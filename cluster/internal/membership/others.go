package membership

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
)

// livingExcept returns the members that are alive, without the one with the given id.
func livingExcept(id string, members []gossip.Member) []gossip.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m gossip.Member) bool { return m.ID == id || !m.Alive })
}

// livingOthers returns the other replicas that gossip reports as alive, of whatever cluster they are.
func (m *Membership) livingOthers() []gossip.Member {
	return livingExcept(m.data.ID, m.members.All())
}

// SeesOtherCluster reports whether gossip reports a living replica of another cluster. If this replica has no cluster
// yet, that is any cluster.
func (m *Membership) SeesOtherCluster() bool {
	return seesOtherCluster(m.members.All(), m.data.Cluster())
}

func seesOtherCluster(members []gossip.Member, own string) bool {
	return slices.ContainsFunc(members, func(m gossip.Member) bool {
		return m.Alive && m.Cluster != "" && m.Cluster != own
	})
}

// maxAddresses is the largest number of addresses that gossipAddresses returns.
const maxAddresses = 16

// gossipAddresses returns the sorted gossip addresses (host:port) of the other servers, 16 at most. It returns none if
// this replica is not a server.
func (m *Membership) gossipAddresses() []string {
	return gossipAddresses(m.data.ID, m.servers.All(), m.members.All())
}

func gossipAddresses(own string, servers map[string]raft.Server, members []gossip.Member) []string {
	var addresses []string
	if _, in := servers[own]; !in {
		return nil
	}
	for _, m := range members {
		if _, in := servers[m.ID]; in && m.ID != own && len(addresses) < maxAddresses {
			addresses = append(addresses, m.Gossip)
		}
	}
	slices.Sort(addresses)
	return addresses
}
