package peers

import "github.com/raftlookupd/raftlookupd/cluster/internal/gossip"

func gossipedAs(id string, incarnation uint64, port int) gossip.Member {
	return gossip.Member{Meta: gossip.Meta{
		ID:          id,
		Name:        "n-" + id,
		Incarnation: incarnation,
		ClusterHost: "10.0.0.1",
		ClusterPort: port,
	},
		Gossip: "10.0.0.1:4163"}
}
