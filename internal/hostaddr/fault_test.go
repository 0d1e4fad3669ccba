package hostaddr

import (
	"strings"
	"testing"
)

func TestFault(t *testing.T) {
	for host, want := range map[string]string{
		"nsqd1":              "",
		"nsqd_1.example.com": "",
		"10.0.0.1":           "",
		"2001:db8::1":        "",
		"[2001:db8::1]":      "",
		"":                   "empty",
		"0.0.0.0":            "wildcard address",
		"::":                 "wildcard address",
		"localhost":          "itself",
		"127.0.1.1":          "itself",
		"::1":                "itself",
		"::ffff:127.0.0.1":   "itself",
		"http://nsqd1":       "no host",
		"nsqd1:4150":         "no host",
		"10.0.0.1:4150":      "no host",
		"two words":          "no host",
		"a,b":                "no host",
		"nsqd1/":             "no host",
	} {
		if got := Fault(host); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: %q, want %q", host, got, want)
		}
	}
}
