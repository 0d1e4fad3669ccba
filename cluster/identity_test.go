package cluster

import "testing"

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
