package membership

import (
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
)

// livingExcept returns the live members other than the one with the given ID.
func livingExcept(id string, members []gossip.Member) []gossip.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m gossip.Member) bool { return m.ID == id || !m.Alive })
}

// livingOthers returns the other replicas that gossip reports as alive, in any cluster.
func (m *Membership) livingOthers() []gossip.Member {
	return livingExcept(m.Data.ID, m.Members.All())
}

// SeesOtherCluster reports whether gossip lists a live member of another cluster. If this replica
// has no cluster, any cluster counts.
func (m *Membership) SeesOtherCluster() bool {
	return seesOtherCluster(m.Members.All(), m.Data.Cluster())
}

func seesOtherCluster(members []gossip.Member, own string) bool {
	return slices.ContainsFunc(members, func(m gossip.Member) bool {
		return m.Alive && !m.IsOf(own)
	})
}
