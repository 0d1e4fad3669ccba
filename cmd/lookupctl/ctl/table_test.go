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
	want := "\x1b[01mA\x1b[0m       \x1b[01mLONGER\x1b[0m  \x1b[01mC\x1b[0m\n\x1b[32mümlaut\x1b[0m  \x1b[31mx y\x1b[0m     \x1b[00mz\x1b[0m\n"
	if got := with.String(); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// A name of thousands of characters makes only its own row that wide.
func TestLongNameInATable(t *testing.T) {
	long := strings.Repeat("x", 3000)
	var pg page
	pg.table([][]cell{head("NODE", "PORT"), cells(long, "1"), cells("short", "2")})
	want := "NODE   PORT\n" + sanitize(long) + "  1\nshort  2\n"
	if got := pg.String(); got != want {
		t.Errorf("%q", got)
	}
}
