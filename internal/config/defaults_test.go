package config

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestDefaultsAreValidForAnyHostname(t *testing.T) {
	long := strings.Repeat("a", 70)
	hostnames := map[string]string{}
	for hostname, want := range map[string]struct{ name, broadcast string }{
		"lookup1.example.com": {"lookup1.example.com", "lookup1.example.com"},
		"Anna's MacBook":      {"Anna-s-MacBook-", ""},
		"büro":                {"b-ro-", "büro"},
		"один":                {"replica-", "один"},
		"два":                 {"replica-", "два"},
		"(none)":              {"none-", "(none)"},
		"123456789012":        {"123456789012", ""},
		"":                    {"replica-", ""},
		long + "1":            {long[:55] + "-", long + "1"},
		long + "2":            {long[:55] + "-", long + "2"},
	} {
		c, err := ParseFor(hostname, nil, nil, io.Discard)
		if err != nil || !strings.HasPrefix(c.Name, want.name) || c.BroadcastAddress != want.broadcast {
			t.Errorf("%q: name %q, broadcast address %q, error %v", hostname, c.Name, c.BroadcastAddress, err)
		}
		if other, taken := hostnames[c.Name]; taken {
			t.Errorf("%q and %q are both named %q", hostname, other, c.Name)
		}
		hostnames[c.Name] = hostname
	}
}

func TestDefaultIsolationTimeoutFitsTheGrace(t *testing.T) {
	for grace, want := range map[string]time.Duration{
		"31s": 30 * time.Second,
		"30s": 15 * time.Second,
		"4s":  2 * time.Second,
	} {
		c, err := Parse([]string{"-replica-grace=" + grace}, nil, io.Discard)
		if err != nil || c.IsolationTimeout != want {
			t.Errorf("-replica-grace=%s: got %v, want %v (%v)", grace, c.IsolationTimeout, want, err)
		}
	}
}
