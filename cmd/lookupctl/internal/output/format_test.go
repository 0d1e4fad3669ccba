package output

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func TestHumanDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Second:                          "0s",
		0:                                     "0s",
		999 * time.Millisecond:                "999ms",
		time.Second:                           "1s",
		59*time.Second + 999*time.Millisecond: "59s",
		time.Minute:                           "1m0s",
		192 * time.Second:                     "3m12s",
		time.Hour:                             "1h0m0s",
		5*time.Hour + 7*time.Minute + 59*time.Second: "5h7m59s",
		24 * time.Hour:               "1d00h",
		1000*time.Hour + time.Minute: "41d16h",
	} {
		if got := HumanDuration(d); got != want {
			t.Errorf("%d: %s, want %s", d, got, want)
		}
	}
}

func TestWrap(t *testing.T) {
	if got := strings.Join(Wrap("unbreakable a b cd `x y z`", 3), "|"); got != "unbreakable|a b|cd|`x y z`" {
		t.Error(got)
	}
}

func TestSanitize(t *testing.T) {
	for text, want := range map[string]string{
		"plain ünïcode":     "plain ünïcode",
		"a\nb\tc":           "a b c",
		"\x1b[31mred\x07":   "?[31mred?",
		"\u0085\u202e\xff":  "??�",
		"a\r\nlookupctl: b": "a? lookupctl: b",
	} {
		if got := Sanitize(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
	if got := Sanitize(strings.Repeat("ü", 1<<20)); len(got) > maxLine+10 || !strings.HasSuffix(got, "…") ||
		!utf8.ValidString(got) {
		t.Errorf("%d bytes, ends with %q", len(got), got[len(got)-10:])
	}
}
