package ctl

import (
	"strings"
	"testing"
)

func TestTableLinesUp(t *testing.T) {
	rows := [][]cell{head("A", "LONGER", "C"), {{"ümlaut", good}, {"x\ny", bad}, {"z", plain}}}
	var with, without page
	with.color = true
	without.table(rows)
	with.table(rows)
	if got, want := without.String(), "A       LONGER  C\nümlaut  x y     z\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	want := "\x1b[01mA\x1b[0m       \x1b[01mLONGER\x1b[0m  \x1b[01mC\x1b[0m\n" +
		"\x1b[32mümlaut\x1b[0m  \x1b[31mx y\x1b[0m     \x1b[00mz\x1b[0m\n"
	if got := with.String(); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// A very long name widens only its own row.
func TestLongNameInATable(t *testing.T) {
	long := strings.Repeat("x", 3000)
	var pg page
	pg.table([][]cell{head("NODE", "PORT"), cells(long, "1"), cells("short", "2")})
	want := "NODE   PORT\n" + sanitize(long) + "  1\nshort  2\n"
	if got := pg.String(); got != want {
		t.Errorf("%q", got)
	}
}

func TestTableFitsTheTerminal(t *testing.T) {
	rows := [][]cell{
		head("NODE", "ZONE", "VERSION", "TOPICS"),
		cells("n1:4150", "-", "1.3.0", "audit, billing, orders, payments"),
		cells("n2:4150", "-", "-", "-"),
	}
	for width, want := range map[int]string{
		0: `
NODE     ZONE  VERSION  TOPICS
n1:4150  -     1.3.0    audit, billing, orders, payments
n2:4150  -     -        -
`,
		50: `
NODE     VERSION  TOPICS
n1:4150  1.3.0    audit, billing, orders, payments
n2:4150  -        -
`,
		49: `
NODE     VERSION  TOPICS
n1:4150  1.3.0    audit, billing, orders,
                  payments
n2:4150  -        -
`,
		30: `
NODE     TOPICS
n1:4150  audit, billing,
         orders, payments
n2:4150  -
(Hidden to fit: VERSION. Pipe
to cat to see all.)
`,
		25: `
NODE     n1:4150
VERSION  1.3.0
TOPICS   audit, billing,
         orders, payments

NODE     n2:4150
VERSION  -
TOPICS   -
`,
	} {
		pg := page{width: width}
		pg.table(rows, "ZONE", "VERSION")
		if got := "\n" + pg.String(); got != want {
			t.Errorf("width %d: got%s\nwant%s", width, got, want)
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
				if width > 1 && textWidth(line) > width && !strings.Contains(line, "`") {
					t.Errorf("%s at width %d printed %q", args, width, line)
				}
			}
		}
	}
}
