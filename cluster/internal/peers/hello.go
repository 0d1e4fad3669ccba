package peers

import (
	"fmt"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// Hello describes a replica in a greeting. Readers ignore unknown fields, so later versions may add some.
type Hello struct {
	Replica
	storage.Starts // of its data path
	// index of the newest entry on its disk, in the log or a snapshot
	Last      uint64 `json:"last"`
	Address   string `json:"address"`              // host:port of its cluster port
	Reader    *bool  `json:"reader,omitempty"`     // it never votes; nil from release 0.2.0, which does not tell
	GossipKey string `json:"gossip_key,omitempty"` // fingerprint of the key that encrypts its gossip
	Challenge string `json:"challenge,omitempty"`  // for the other side to sign
}

// Checked returns the Hello with texts of at most 512 bytes, because they are kept in the book. It
// returns an error for one that no replica sends.
func (h Hello) Checked() (Hello, error) {
	for _, s := range []*string{&h.ID, &h.Name, &h.Version, &h.Address, &h.Gossip, &h.TCP, &h.HTTP, &h.Challenge} {
		*s = (*s)[:min(len(*s), 512)]
	}
	if len(h.Nonces) > storage.MaxStarts || uint64(len(h.Nonces)) > h.Count || h.Count > 0 && len(h.Nonces) == 0 {
		return h, fmt.Errorf("hello: %d nonces for start %d", len(h.Nonces), h.Count)
	}
	return h, nil
}
