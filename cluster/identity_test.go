package cluster

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// A handshake carries the gossip address of this start, and never that of another process with the
// same ID.
func TestHelloHasOwnGossipAddress(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		if got := r.self.Hello().Gossip; got != r.gossip.Address {
			t.Errorf("address %q, want %q", got, r.gossip.Address)
		}
		twin, _ := r.members.Get(r.ID())
		twin.Node, twin.Gossip = "twin", "10.9.9.9:4163"
		twin.Incarnation++
		twin.Nonce++
		r.members.Put(twin)
		if got := r.self.Hello().Gossip; got == twin.Gossip {
			t.Errorf("address %q is that of a copy", got)
		}
	})
}

// Raft may acknowledge entries before Open has returned. The handshake must report them, or peers would mistake the
// replica for an older copy of its data.
func TestHelloReportsTheLastIndexDuringAStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		change(t, r, fsm.CreateTopic("topic"))
		starting := &identity{
			members:  gossip.NewMembers(),
			cfg:      r.cfg,
			data:     r.data,
			log:      r.stores.Log,
			registry: r.registry,
			journal:  r.journal,
			keys:     r.keys,
		}
		if got, want := starting.Hello().Last, r.raft.LastIndex(); got != want || want == 0 {
			t.Errorf("it says that its log ends at %d, want %d", got, want)
		}
	})
}
