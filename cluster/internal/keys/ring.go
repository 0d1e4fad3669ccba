package keys

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"slices"
)

// keyBytes is the length of generated keys, as AES-256 requires.
const keyBytes = 32

// Key is a secret. Printing or logging a Key shows only its fingerprint, so that the secret cannot
// leak into a log.
type Key []byte

// New returns a random key.
func New() Key {
	k := make(Key, keyBytes)
	_, _ = rand.Read(k)
	return k
}

// Fingerprint returns 8 hexadecimal digits that identify the key without revealing it.
func (k Key) Fingerprint() string {
	sum := sha256.Sum256(k)
	return hex.EncodeToString(sum[:4])
}

// String returns the Fingerprint.
func (k Key) String() string { return k.Fingerprint() }

// Format implements fmt.Formatter. It writes the Fingerprint, whatever the verb.
func (k Key) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(k.Fingerprint())) }

// LogValue implements slog.LogValuer.
func (k Key) LogValue() slog.Value { return slog.StringValue(k.Fingerprint()) }

// Ring is a set of keys that every member accepts. The first one is the primary key, which members
// sign or encrypt with. Methods that change a Ring return a copy.
type Ring struct {
	Keys []Key `json:"keys,omitempty"`
	// Sole is the fingerprint of the key that will replace all others. It is set only during a
	// rotation.
	Sole string `json:"sole,omitempty"`
}

// Find returns the index of the key with the given fingerprint, or -1.
func (r Ring) Find(fingerprint string) int {
	return slices.IndexFunc(r.Keys, func(k Key) bool { return k.Fingerprint() == fingerprint })
}

// Fingerprints returns the fingerprints of the keys. The result is never nil.
func (r Ring) Fingerprints() []string {
	all := make([]string, 0, len(r.Keys))
	for _, k := range r.Keys {
		all = append(all, k.Fingerprint())
	}
	return all
}

// Primary returns the fingerprint of the primary key, or "" if the ring is empty.
func (r Ring) Primary() string {
	if len(r.Keys) == 0 {
		return ""
	}
	return r.Keys[0].Fingerprint()
}

// With adds a key to the end of the ring, unless the ring already contains it.
func (r Ring) With(k Key) Ring {
	if r.Find(k.Fingerprint()) < 0 {
		r.Keys = append(slices.Clone(r.Keys), k)
	}
	return r
}

// Using makes the key at index i the primary key.
func (r Ring) Using(i int) Ring {
	first := r.Keys[i]
	r.Keys = append([]Key{first}, slices.Delete(slices.Clone(r.Keys), i, i+1)...)
	return r
}

// Without removes the key at index i.
func (r Ring) Without(i int) Ring {
	r.Keys = slices.Delete(slices.Clone(r.Keys), i, i+1)
	return r
}

// next returns the next step of a rotation. In the first step, the key named by the Sole field
// becomes the primary key. In the second step, that key becomes the only key. Outside a rotation
// the ring is unchanged.
func (r Ring) next() Ring {
	switch i := r.Find(r.Sole); {
	case i > 0:
		return r.Using(i)
	case i == 0:
		return Ring{Keys: r.Keys[:1]}
	}
	return Ring{Keys: r.Keys}
}

// LogValue implements slog.LogValuer.
func (r Ring) LogValue() slog.Value { return slog.AnyValue(r.Fingerprints()) }

func (r Ring) equal(other Ring) bool {
	return r.Sole == other.Sole && slices.EqualFunc(r.Keys, other.Keys, slices.Equal)
}
