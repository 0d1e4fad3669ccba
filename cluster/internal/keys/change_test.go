package keys

import (
	"slices"
	"testing"
)

// Gossip keys cannot be rotated without TLS, because the new ones could not be distributed.
func TestRotationNeedsTLS(t *testing.T) {
	plain, secret := First("c"), First("c")
	secret.Gossip = secret.Gossip.With(New())
	for name, c := range map[string]struct {
		change
		ok bool
	}{
		"TLS":                      {change{now: secret, encrypted: true}, true},
		"TLS turned off again":     {change{now: secret}, false},
		"no TLS, and plain gossip": {change{now: plain}, true},
	} {
		if next, err := c.decide("rotate", ""); (err == nil) != c.ok || next.Rotating() != c.ok {
			t.Errorf("%s: %v, error %v", name, next, err)
		}
	}
}

func TestChangeOfAGossipKey(t *testing.T) {
	k := First("c")
	k.Gossip = k.Gossip.With(New()).With(New()).With(New())
	a, b, other := k.Gossip.Keys[0].Fingerprint(), k.Gossip.Keys[1].Fingerprint(), k.Gossip.Keys[2].Fingerprint()
	for _, c := range []struct {
		action, key string
		waiting     []string
		want        []string // nil if the action is rejected
	}{
		{action: "use", key: b, want: []string{b, a, other}},
		{action: "remove", key: b, want: []string{a, other}},
		{action: "remove", key: a},
		{action: "remove", key: "unknown"},
		{action: "use", key: a, want: []string{a, b, other}},
		{action: "install"}, // There is no TLS.
		{action: "use", key: b, waiting: []string{"r2"}},
		{action: "remove", key: b, waiting: []string{"r2"}},
		{action: "remove", key: b[:7]},
		{action: "use"},
		{action: "from a later release", key: b},
	} {
		next, err := change{now: k, waiting: c.waiting}.decide(c.action, c.key)
		if (err != nil) != (c.want == nil) || err == nil && !slices.Equal(next.Gossip.Fingerprints(), c.want) {
			t.Errorf("%+v: %v, %v", c, next.Gossip, err)
		}
		if _, err := (change{now: k.Rotated(), encrypted: true}).decide(c.action, c.key); err == nil {
			t.Errorf("%+v is allowed during a rotation", c)
		}
	}
	next, err := change{now: k, file: Ring{}.With(New()), encrypted: true}.decide("install", "")
	if got := next.Gossip.Fingerprints(); err != nil || !slices.Equal(got[:len(got)-1], []string{a, b, other}) {
		t.Errorf("install must only add a key at the end: %v, %v", got, err)
	}
}
