package cluster

import (
	"fmt"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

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

// The book with the acknowledged indexes is saved periodically, and when the replica closes.
func TestAcknowledgementsAreKept(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		cluster := r.data.Cluster()
		kept := func() uint64 {
			b, err := peers.LoadTable(r.data, cluster, peers.TableConfig{})
			if err != nil {
				t.Error(err)
			}
			return b.Get("a").Acked
		}
		r.peers.SetAcked("a", 12)
		eventually.True(t, eventually.Soon, "it is written", func() error {
			if got := kept(); got != 12 {
				return fmt.Errorf("%d is", got)
			}
			return nil
		})
		r.peers.SetAcked("a", 13)
		mustClose(t, r)
		if got := kept(); got != 13 {
			t.Errorf("%d was written at the end", got)
		}
	})
}
