package output

import (
	"strings"
	"testing"
)

func TestTableLinesUp(t *testing.T) {
	rows := [][]Cell{Head("A", "LONGER", "C"), {{"ümlaut", Good}, {"x\ny", Bad}, {"z", Plain}}}
	var with, without Page
	with.color = true
	without.Table(rows)
	with.Table(rows)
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
	var pg Page
	pg.Table([][]Cell{Head("NODE", "PORT"), Cells(long, "1"), Cells("short", "2")})
	want := "NODE   PORT\n" + Sanitize(long) + "  1\nshort  2\n"
	if got := pg.String(); got != want {
		t.Errorf("%q", got)
	}
}

func TestLongestNameThatLinesUp(t *testing.T) {
	var pg Page
	pg.Table([][]Cell{Head("NODE", "PORT"), Cells(strings.Repeat("x", maxColumn), "1")})
	if got := strings.Index(pg.String(), "PORT"); got != maxColumn+2 {
		t.Errorf("the second column starts at %d:\n%s", got, pg.String())
	}
}

func TestTableFitsTheTerminal(t *testing.T) {
	rows := [][]Cell{
		Head("NODE", "ZONE", "VERSION", "TOPICS"),
		Cells("n1:4150", "-", "1.3.0", "audit, billing, orders, payments"),
		Cells("n2:4150", "-", "-", "-"),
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
		pg := Page{Width: width}
		pg.Table(rows, "ZONE", "VERSION")
		if got := "\n" + pg.String(); got != want {
			t.Errorf("width %d: got%s\nwant%s", width, got, want)
		}
	}
}

func TestTableOnATerminal(t *testing.T) {
	words := func(n int) string { return strings.TrimSpace(strings.Repeat("word ", n)) }
	for want, rows := range map[string][][]Cell{
		"A  B\n": {Head("A", "B")},
		// Only the widest column is wrapped.
		words(5) + "  " + words(6) + "\n" + strings.Repeat(" ", 26) + words(2) + "\n": {Cells(words(5), words(8))},
		words(6) + "  " + words(5) + "\n" + words(2) + "\n":                           {Cells(words(8), words(5))},
	} {
		pg := Page{Width: 55}
		if pg.Table(rows); pg.String() != want {
			t.Errorf("got\n%swant\n%s", &pg, want)
		}
	}
}
