package gossip

import (
	"bytes"
	"slices"

	"github.com/hashicorp/memberlist"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
)

// Rekey uses the present keys of Callbacks.Keys. With the first key gossip is encrypted, and plain
// gossip is ignored from then on. It cannot become plain again before a restart.
func (g *Gossip) Rekey() {
	g.rekeying.Lock()
	defer g.rekeying.Unlock()
	if err := install(g.keyring, g.ring()); err != nil {
		g.log.Error("gossip: the new keys cannot be used", "error", err)
	}
}

// ring returns the present keys.
func (g *Gossip) ring() keys.Ring {
	if g.ask.Keys == nil {
		return keys.Ring{}
	}
	return g.ask.Keys.Gossip()
}

// install gives memberlist the keys of a ring. Without keys it changes nothing.
func install(to *memberlist.Keyring, r keys.Ring) error {
	if len(r.Keys) == 0 {
		return nil
	}
	add := func() error {
		for _, key := range r.Keys {
			if err := to.AddKey(key); err != nil {
				return err
			}
		}
		return to.UseKey(r.Keys[0])
	}
	if err := add(); err != nil {
		return err
	}
	have := to.GetKeys()
	unwanted := func(key []byte) bool {
		return !slices.ContainsFunc(r.Keys, func(k keys.Key) bool { return bytes.Equal(k, key) })
	}
	first := slices.IndexFunc(have, unwanted)
	if first < 0 {
		return nil
	}
	// RemoveKey writes into the slice that a decryption may be reading, unless it removes the last key.
	for _, key := range slices.Backward(have[first:]) {
		if err := to.RemoveKey(key); err != nil {
			return err
		}
	}
	return add()
}
