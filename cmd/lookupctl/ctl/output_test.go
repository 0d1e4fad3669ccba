package ctl

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestSanitize(t *testing.T) {
	for text, want := range map[string]string{
		"plain ünïcode":     "plain ünïcode",
		"a\nb\tc":           "a b c",
		"\x1b[31mred\x07":   "?[31mred?",
		"\u0085\u202e\xff":  "??�",
		"a\r\nlookupctl: b": "a? lookupctl: b",
	} {
		if got := sanitize(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
	if got := sanitize(strings.Repeat("ü", 1<<20)); len(got) > maxLine+10 || !strings.HasSuffix(got, "…") ||
		!utf8.ValidString(got) {
		t.Errorf("%d bytes, ends with %q", len(got), got[len(got)-10:])
	}
}

// Colors are used only on a terminal.
func TestColors(t *testing.T) {
	if newProgram(nil, nil, &bytes.Buffer{}, nil).color {
		t.Error("color is enabled for a buffer")
	}
	file, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	if newProgram(nil, nil, file, nil).color {
		t.Error("color is enabled for " + os.DevNull)
	}
	for env, want := range map[string]bool{
		"":           true,
		"NO_COLOR=1": false,
		"NO_COLOR=":  true,
		"TERM=dumb":  false,
		"TERM=xterm": true,
	} {
		if got := wantsColor(true, (&program{env: []string{env}}).getenv); got != want {
			t.Errorf("%s: %v", env, got)
		}
	}
	if wantsColor(false, func(string) string { return "" }) {
		t.Error("color is enabled without a terminal")
	}
}

// brokenPipe fails every write.
type brokenPipe struct{}

func (brokenPipe) Write([]byte) (int, error) { return 0, os.ErrClosed }

func TestUnwritableOutput(t *testing.T) {
	a := serve(t, routes{"GET /topics": ok(`{"topics":["a"]}`), "GET /cluster/status": ok(statusJSON)})
	for _, args := range [][]string{{"topics"}, {"-o", "json", "topics"}, {"status"},
		{"-o", "json", "status"}, {"version"}, {"completion", "bash"}} {
		var stderr bytes.Buffer
		code := Run(t.Context(), append([]string{"--addr", a.URL}, args...), nil, nil, brokenPipe{}, &stderr)
		if code != 1 || stderr.String() != "lookupctl: write output: file already closed\n" {
			t.Errorf("%q: exit code %d, %q", args, code, stderr.String())
		}
	}
}
