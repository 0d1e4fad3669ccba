package gossip

import (
	"bytes"
	"encoding/json"
	"errors"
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
	for _, other := range []string{
		"", "{}", string(plain), `,"g":"` + signature + `"}`, `{"n":"` + signature + `"}`,
		`{"n":"b","g":"` + signature[1:] + `" }`,
	} {
		if meta, got := unseal([]byte(other)); (got != "" && other[0] == '{') || (got == "" && string(meta) != other) {
			t.Errorf("%q: %s, signature %q", other, meta, got)
		}
	}
}

// holderOf returns the gossip of "me", which has the given keys and shares their cluster with "server".
func holderOf(t *testing.T, k keys.Keys) *Gossip {
	g := &Gossip{
		name:    "me-0",
		members: NewMembers(),
		callbacks: Callbacks{
			Keys:     new(keys.Store),
			Servers:  func() map[string]bool { return map[string]bool{"server": true} },
			Describe: func() Meta { return Meta{ID: "me", Cluster: k.Cluster} },
		},
	}
	if err := g.callbacks.Keys.Update(func(keys.Keys) (keys.Keys, error) { return k, nil }); err != nil {
		t.Fatal(err)
	}
	return g
}

func signedMeta(t *testing.T, k keys.Keys, m Meta, at netip.AddrPort) []byte {
	raw, err := m.encode()
	if err != nil {
		t.Fatal(err)
	}
	return seal(raw, k.Sign(signed(nodeName(m), at, raw)...))
}

// Once every server has the cluster's keys, a program without them can neither announce a server
// nor change what is announced about one.
func TestUnsignedAnnouncements(t *testing.T) {
	k := keys.First("c")
	at, elsewhere := netip.MustParseAddrPort("10.0.0.1:4163"), netip.MustParseAddrPort("10.0.0.2:4163")
	announce := func(k keys.Keys, m Meta, at netip.AddrPort) []byte { return signedMeta(t, k, m, at) }
	server, newcomer := Meta{ID: "server", Name: "r1", Cluster: "c"}, Meta{ID: "new", Name: "r4"}
	altered := bytes.Replace(announce(k, server, at), []byte(`"r1"`), []byte(`"r2"`), 1)
	for name, c := range map[string]struct {
		m       Meta
		raw     []byte
		accepts bool
	}{
		"a server":                        {server, announce(k, server, at), true},
		"one without a signature":         {server, announce(keys.Keys{}, server, at), false},
		"one with another key":            {server, announce(keys.First("c"), server, at), false},
		"one that was recorded elsewhere": {server, announce(k, server, elsewhere), false},
		"one that was altered":            {server, altered, false},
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
			g := holderOf(t, k)
			if err := g.verify(nodeName(c.m), at, c.m, c.raw); (err == nil) != (c.accepts || !required) {
				t.Errorf("%s, required %v: %v", name, required, err)
			}
		}
	}
}

// An unsigned announcement can repeat what is listed about a member, but can neither move that member nor
// take it out of the cluster.
func TestClaimsAboutAListedMember(t *testing.T) {
	k, _ := keys.First("c").Next()
	g, listed := holderOf(t, k), memberAt(Meta{ID: "new", Name: "new", Cluster: "c"})
	g.members.Put(listed)
	elsewhere := netip.AddrPortFrom(contacted.Addr(), 1)
	for at, want := range map[netip.AddrPort]error{contacted: nil, elsewhere: errUnsigned} {
		if err := g.verify(listed.Node, at, listed.Meta, nil); !errors.Is(err, want) {
			t.Errorf("at %s: %v", at, err)
		}
	}
	left := listed.Meta
	left.Left = true
	if err := g.verify(listed.Node, contacted, left, nil); !errors.Is(err, errUnsigned) {
		t.Errorf("as having left: %v", err)
	}
	err := g.checkCluster(listed.Node, Meta{ID: "new", Cluster: "d"})
	if blocked := g.foreign.clusterOf(listed.Node); err == nil || blocked != "" {
		t.Errorf("in another cluster: error %v, blocked as a member of %q", err, blocked)
	}
	for id, want := range map[string]string{"server": "server.d", "new": "new"} {
		if got := g.asListed(Meta{ID: id, Cluster: "d"}).ID; got != want {
			t.Errorf("%s of another cluster is listed as %s", id, got)
		}
	}
}

// A replica is locked out if at least half of the other members sign with keys that it lacks.
func TestKeysDiffer(t *testing.T) {
	mine, _ := keys.First("c").Next()
	contact := func(id, cluster string, k keys.Keys) Contact {
		m := memberAt(Meta{ID: id, Cluster: cluster})
		m.announcement = string(signedMeta(t, k, m.Meta, contacted))
		return Contact{members: []Member{m}}
	}
	same, other := contact("a", "c", mine), contact("b", "c", keys.First("c"))
	for name, c := range map[string]struct {
		contacts []Contact
		want     bool
	}{
		"one of two":               {[]Contact{same, other}, true},
		"one of three":             {[]Contact{same, other, contact("x", "c", mine)}, false},
		"another cluster":          {[]Contact{contact("x", "d", keys.First("d"))}, false},
		"no signature":             {[]Contact{contact("x", "c", keys.Keys{})}, false},
		"its own old announcement": {[]Contact{contact("me", "c", keys.First("c"))}, false},
	} {
		if got := holderOf(t, mine).signsWithOtherKeys("c", c.contacts); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// memberlist panics at metadata that is too long, so a signature is added only if it fits.
func TestSignatureMustFit(t *testing.T) {
	g, m := holderOf(t, keys.First("c")), Meta{ID: "me", Cluster: "c"}
	shortest, _ := m.encode()
	g.callbacks.Describe = func() Meta { return m }
	for length, want := range map[int]int{maxUnsealed: maxMeta, maxUnsealed + 1: maxUnsealed + 1} {
		m.Name = strings.Repeat("n", length-len(shortest))
		if got := len(g.NodeMeta(maxMeta)); got != want {
			t.Errorf("%d bytes are announced as %d, want %d", length, got, want)
		}
	}
}
