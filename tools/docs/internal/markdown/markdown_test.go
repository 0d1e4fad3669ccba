package markdown

import "testing"

func TestEscapeLeavesCodeBlocksAlone(t *testing.T) {
	const text, want = "<a> *b*\n\n    <a> *b*\n", "\\<a> \\*b\\*\n\n    <a> *b*\n"
	if got := Escape(text); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCell(t *testing.T) {
	if got, want := Cell("`a|b`\nc"), "`a\\|b` c"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
