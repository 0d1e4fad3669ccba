package keys

import "log/slog"

// Keys are the shared secrets of a cluster. The Members ring authenticates replicas, and the Gossip
// ring encrypts gossip. The zero value holds no keys.
type Keys struct {
	Cluster string `json:"cluster_id"`
	// Step is a version number, which keeps a replica from reverting to older keys.
	Step uint64 `json:"step"`
	// Required is set once every server has a key from the Members ring. From then on, replicas
	// without such a key are rejected.
	Required bool `json:"required,omitempty"`
	Members  Ring `json:"members"`
	Gossip   Ring `json:"gossip"`
}

// First generates the initial keys of a cluster.
func First(cluster string) Keys { return Keys{Cluster: cluster, Step: 1, Members: Ring{}.With(New())} }

// Next returns the keys of the next rotation step, to be used once every server has confirmed k.
// The second result is false if there is no further step.
func (k Keys) Next() (next Keys, more bool) {
	next = k
	next.Required = true
	next.Members = k.Members.next()
	next.Gossip = k.Gossip.next()
	return k.Changed(next)
}

// Changed returns next, with its Step set to k.Step+1, and true. If next differs from k in nothing
// but its Step, Changed returns k and false.
func (k Keys) Changed(next Keys) (_ Keys, more bool) {
	next.Step = k.Step
	if next.Equal(k) {
		return k, false
	}
	next.Step++
	return next, true
}

// Rotated returns the first step of a rotation, which adds a new key to each ring. An empty gossip
// ring stays empty.
func (k Keys) Rotated() Keys {
	k.Members = rotated(k.Members)
	if len(k.Gossip.Keys) > 0 {
		k.Gossip = rotated(k.Gossip)
	}
	return k
}

func rotated(r Ring) Ring {
	key := New()
	r = r.With(key)
	r.Sole = key.Fingerprint()
	return r
}

// Rotating reports whether a rotation is in progress.
func (k Keys) Rotating() bool { return k.Members.Sole+k.Gossip.Sole != "" }

// Equal reports whether k and the argument hold the same keys, and have the same cluster and step.
func (k Keys) Equal(other Keys) bool {
	return k.Cluster == other.Cluster && k.Step == other.Step && k.Required == other.Required &&
		k.Members.equal(other.Members) && k.Gossip.equal(other.Gossip)
}

// LogValue implements slog.LogValuer. It shows only fingerprints.
func (k Keys) LogValue() slog.Value {
	return slog.GroupValue(slog.Uint64("step", k.Step), slog.Any("members", k.Members), slog.Any("gossip", k.Gossip))
}
