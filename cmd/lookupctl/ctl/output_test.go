package ctl

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"unicode/utf8"
)

// Colors are used only on a terminal.
func TestColors(t *testing.T) {
	if newProgram(nil, nil, &bytes.Buffer{}, nil).out.Color {
		t.Error("color is enabled for a buffer")
	}
	file, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	if newProgram(nil, nil, file, nil).out.Color {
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

// The limit on the length of a line must not hide a channel.
func TestLongListsOfChannelsAreComplete(t *testing.T) {
	var channels []string
	for i := range 150 {
		channels = append(channels, fmt.Sprintf("cache-web%d.prod", i))
	}
	list := `["` + strings.Join(channels, `","`) + `"]`
	a := replicaOf(t, "n1:4151", `{"topic":"t","missing":`+list+`}`)
	a.set("GET /topics", ok(`{"topics":["t"],"channels":{"t":`+list+`}}`))
	a.set("GET /lookup", ok(`{"producers":[],"channels":`+list+`}`))
	withDrainedNsqd(a)
	for _, width := range []int{0, 80} {
		for args, code := range map[string]int{"drain n1 --undo": 1, "lookup t": 0} {
			r := &run{env: []string{"LOOKUPCTL_ADDR=" + a.URL}, settings: func(s *settings) { s.width = width }}
			r.do(t, strings.Fields(args)...)
			if n := strings.Count(r.stdout.String()+r.stderr.String(), ".prod"); r.code != code || n != len(channels) {
				t.Errorf("%s at width %d: exit code %d, %d channels", args, width, r.code, n)
			}
		}
	}
}

// Whatever the width, no line is too long unless it holds a single unbreakable value.
func TestCommandsFitTheTerminal(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/status": ok(statusJSON),
		"GET /nodes":          ok(nodesJSON),
		"GET /lookup":         ok(`{"channels":["x"],` + producersJSON + `}`),
	})
	for _, width := range []int{1, 60, 80, 200} {
		for _, args := range []string{"status", "nodes", "lookup t", "conformance --list"} {
			r := &run{env: []string{"LOOKUPCTL_ADDR=" + a.URL}, settings: func(s *settings) { s.width = width }}
			if r.do(t, strings.Fields(args)...); r.code != exitDone {
				t.Errorf("%s: exit code %d, %s", args, r.code, r.stderr.String())
			}
			for line := range strings.SplitSeq(r.stdout.String(), "\n") {
				if width > 1 && utf8.RuneCountInString(line) > width && !strings.Contains(line, "`") {
					t.Errorf("%s at width %d printed %q", args, width, line)
				}
			}
		}
	}
}
