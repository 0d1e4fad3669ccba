package httpapi

import "testing"

const (
	thisCluster  = "0123456789abcdef0123456789abcdef"
	otherCluster = "0123456fffffffffffffffffffffffff"
)

func TestCursor(t *testing.T) {
	for text, want := range map[string]cursor{
		"01234567-220":                         cursorAt(thisCluster, 220),
		"01234567-18446744073709551615":        cursorAt(thisCluster, 1<<64-1),
		"-0":                                   cursorAt("", 0), // no cluster exists yet
		"0123456789abcdef0123456789abcdef-220": {thisCluster, 220},
		"220":                                  {"", 220},
	} {
		got, err := parseCursor(text)
		if err != nil || got != want {
			t.Errorf("%q is %+v, %v; want %+v", text, got, err, want)
		}
		if again, err := parseCursor(got.String()); err != nil || again != got {
			t.Errorf("%+v formats as %q, which parses as %+v, %v", got, got, again, err)
		}
	}
	for _, text := range []string{"", "-", "01234567-", "01234567-x", "01234567--1", "01234567-1-2",
		"x", "+1", "18446744073709551616"} {
		if got, err := parseCursor(text); err == nil {
			t.Errorf("%q is %+v", text, got)
		}
	}
}

func TestCursorOfACluster(t *testing.T) {
	for _, c := range []struct {
		cursor
		clusterID string
		want      bool
	}{
		{cursorAt(thisCluster, 1), thisCluster, true},
		{cursor{thisCluster, 1}, thisCluster, true},
		{cursorAt(thisCluster, 1), otherCluster, false},
		{cursorAt(thisCluster, 1), "", false},
		{cursor{"", 1}, thisCluster, true},
	} {
		if got := c.isOf(c.clusterID); got != c.want {
			t.Errorf("%+v of %q: %v", c.cursor, c.clusterID, got)
		}
	}
}
