package gossip

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
)

func TestSeal(t *testing.T) {
	signature := strings.Repeat("s", signatureLength)
	plain := []byte(`{"i":"a","n":"b"}`)
	sealed := seal(plain, signature)
	if len(sealed) != len(plain)+sealLength || !json.Valid(sealed) {
		t.Errorf("%d bytes more: %s", len(sealed)-len(plain), sealed)
	}
	if meta, got := unseal(sealed); string(meta) != string(plain) || got != signature {
		t.Errorf("%s, signature %s", meta, got)
	}
	for _, other := range []string{"", "{}", string(plain), `,"g":"` + signature + `"}`, `{"n":"` + signature + `"}`} {
		if meta, got := unseal([]byte(other)); (got != "" && other[0] == '{') || (got == "" && string(meta) != other) {
			t.Errorf("%q: %s, signature %q", other, meta, got)
		}
	}
}

// Once every server has the cluster's keys, a program without them can neither announce a server
// nor change what is announced about one.
func TestUnsignedAnnouncements(t *testing.T) {
	store := func(k keys.Keys) *keys.Store {
		s := new(keys.Store)
		if err := s.Update(func(keys.Keys) (keys.Keys, error) { return k, nil }); err != nil {
			t.Fatal(err)
		}
		return s
	}
	k := keys.First("c")
	at, elsewhere := netip.MustParseAddrPort("10.0.0.1:4163"), netip.MustParseAddrPort("10.0.0.2:4163")
	announce := func(k keys.Keys, m Meta, at netip.AddrPort) []byte {
		raw, err := m.encode()
		if err != nil {
			t.Fatal(err)
		}
		return seal(raw, k.Sign(signed(nodeName(m), at, raw)...))
	}
	server, newcomer := Meta{ID: "server", Name: "r1", Cluster: "c"}, Meta{ID: "new", Name: "r4"}
	for name, c := range map[string]struct {
		m       Meta
		raw     []byte
		accepts bool
	}{
		"a server":                        {server, announce(k, server, at), true},
		"one without a signature":         {server, announce(keys.Keys{}, server, at), false},
		"one with another key":            {server, announce(keys.First("c"), server, at), false},
		"one that was recorded elsewhere": {server, announce(k, server, elsewhere), false},
		"a newcomer":                      {newcomer, announce(keys.Keys{}, newcomer, at), true},
		"a server that claims to be blank": {Meta{ID: "server", Name: "r1"},
			announce(keys.Keys{}, Meta{ID: "server", Name: "r1"}, at), false},
		"one of another cluster": {Meta{ID: "x", Name: "x", Cluster: "d"},
			announce(keys.Keys{}, Meta{ID: "x", Name: "x", Cluster: "d"}, at), true},
		"a server of another cluster now": {Meta{ID: "server", Name: "x", Cluster: "d"},
			announce(keys.Keys{}, Meta{ID: "server", Name: "x", Cluster: "d"}, at), true},
		"one that says it is of the cluster": {Meta{ID: "x", Name: "x", Cluster: "c"},
			announce(keys.Keys{}, Meta{ID: "x", Name: "x", Cluster: "c"}, at), false},
	} {
		for _, required := range []bool{true, false} {
			k.Required = required
			g := &Gossip{
				members: NewMembers(),
				callbacks: Callbacks{
					Keys:     store(k),
					Servers:  func() map[string]bool { return map[string]bool{"server": true} },
					Describe: func() Meta { return Meta{ID: "me", Cluster: "c"} },
				},
			}
			if err := g.verify(nodeName(c.m), at, c.m, c.raw); (err == nil) != (c.accepts || !required) {
				t.Errorf("%s, required %v: %v", name, required, err)
			}
		}
	}
}
