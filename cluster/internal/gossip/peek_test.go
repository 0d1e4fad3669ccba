package gossip

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/internal/host"
)

// A replica with keys from the first step of a rotation must notice that it needs new ones once the
// cluster has completed the rotation.
func TestPeekWithAHalfRotatedRing(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		old, next := keys.New(), keys.New()
		store := new(keys.Store)
		store.SetFile(keys.Ring{}.With(next))
		member := startNode(t, h, "a", func(c *Callbacks) { c.Keys = store })
		contacts := startNode(t, h, "b", nil).Peek(t.Context(), member.Address, keys.Ring{}.With(old).With(next))
		if !(Survey{Contacts: contacts}).NeedsKeys() {
			t.Errorf("no need for keys after finding %+v", contacts)
		}
	})
}
