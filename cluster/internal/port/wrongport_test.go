package port

import (
	"strings"
	"testing"
)

func TestDescribeForeign(t *testing.T) {
	for start, want := range map[string]string{
		"R\x01":    "",
		"J\x02":    "",
		"C\x03":    "",
		"P\x02":    "",
		"PO":       "HTTP",
		"GE":       "HTTP",
		"  ":       "nsqd",
		"\x16\x03": "TLS",
		"\x09\x00": "-gossip-address",
		"\xf4\x01": "-gossip-address",
		"a ":       "unknown protocol",
	} {
		if got := describeForeign(start[0], start[1]); !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%q: %q, want %q", start, got, want)
		}
	}
}
