package gossip

import (
	"encoding/json"
	"strings"
	"testing"
)

// A name and addresses that fit in the metadata of release 0.1.0 must still fit.
func TestMetaOfTheFirstReleaseStillFits(t *testing.T) {
	m := Meta{
		ID:          strings.Repeat("f", 32),
		Incarnation: 1 << 40,
		Cluster:     strings.Repeat("f", 32),
		Version:     "0.1.0",
		Expect:      3,
		Host:        "h",
		TCP:         4160,
		HTTP:        4161,
		ClusterHost: "k",
		ClusterPort: 4162,
	}
	for n := range maxMeta {
		m.Name = strings.Repeat("n", n+1)
		if b, err := json.Marshal(m); err != nil || len(b) > maxMeta {
			return
		}
		with := m
		with.Format = 1
		with.Start = 12345
		with.Nonce = 1<<32 - 1
		with.InForce = 1
		with.TLS = 2
		raw, err := with.encode()
		if err != nil {
			t.Fatalf("a name of %d: %v", n+1, err)
		}
		if back, err := decodeMeta(raw); err != nil || back.Format != 1 || back.Name != m.Name {
			t.Fatalf("a name of %d: %v, %+v", n+1, err, back)
		}
	}
}

// No input may make the decoder panic or accept a Meta without an ID.
func FuzzDecodeMeta(f *testing.F) {
	f.Add([]byte(`{"i":"a","n":"a","k":"h","l":1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if m, err := decodeMeta(data); err == nil && m.ID == "" {
			t.Errorf("%+v", m)
		}
	})
}
