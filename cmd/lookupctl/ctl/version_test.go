package ctl

import (
	"strings"
	"testing"
)

func TestVersion(t *testing.T) {
	for _, arg := range []string{"version", "--version"} {
		r := (&run{}).do(t, arg)
		if r.code != 0 || !strings.HasPrefix(r.stdout.String(), "lookupctl v") ||
			!strings.HasSuffix(r.stdout.String(), ")\n") {
			t.Errorf("%s: %q", arg, r.stdout.String())
		}
	}
	(&run{}).do(t, "-o", "json", "version").want(t, 0, `{"version":"1.6.0"}`+"\n", "")
}
