package keys

import "testing"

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
