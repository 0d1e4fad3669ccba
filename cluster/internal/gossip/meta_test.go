package gossip

import (
	"testing"
)

// No input may make the decoder panic or accept a Meta without an ID.
func FuzzDecodeMeta(f *testing.F) {
	f.Add([]byte(`{"i":"a","n":"a","k":"h","l":1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if m, err := decodeMeta(data); err == nil && m.ID == "" {
			t.Errorf("%+v", m)
		}
	})
}
