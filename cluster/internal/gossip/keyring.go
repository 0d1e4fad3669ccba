package gossip

import (
	"bytes"
	"slices"

	"github.com/hashicorp/memberlist"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
)

// Rekey installs the current gossip keys from Callbacks.Keys. Once there is a key, gossip is
// encrypted and unencrypted gossip is ignored, until the replica restarts. Gossip calls Rekey
// itself after each keys.Store.Update. Other code must call Rekey after the key file has changed.
func (g *Gossip) Rekey() {
	g.rekeying.Lock()
	defer g.rekeying.Unlock()
	if err := install(g.keyring, g.ring()); err != nil {
		g.log.Error("gossip: cannot install the new keys", "error", err)
	}
}

// ring returns the current gossip keys.
func (g *Gossip) ring() keys.Ring {
	if g.callbacks.Keys == nil {
		return keys.Ring{}
	}
	return g.callbacks.Keys.Gossip()
}

// install makes memberlist's keyring match the given ring. An empty ring changes nothing.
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
	// RemoveKey shifts the remaining keys within a slice that a concurrent decryption may be
	// reading. Nothing is shifted when the last key is removed. So remove keys from the end, and
	// then add back the keys that are still needed.
	for _, key := range slices.Backward(have[first:]) {
		if err := to.RemoveKey(key); err != nil {
			return err
		}
	}
	return add()
}
