package version

import (
	"regexp"
	"runtime"
	"runtime/debug"
	"testing"
)

func TestStringMatchesNsqlookupdFormat(t *testing.T) {
	got, want := String("raftlookupd"), "raftlookupd v"+Binary+" (built w/"+runtime.Version()+")"
	if got != want {
		t.Errorf("String = %q, want %q", got, want)
	}
}

func TestBinaryIsSemver(t *testing.T) {
	if !regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9A-Za-z.]+)?$`).MatchString(Binary) {
		t.Errorf("%q is not semver", Binary)
	}
}

func TestInstalledVersion(t *testing.T) {
	for want, main := range map[string]debug.Module{
		"1.2.3":                               {Version: "v1.2.3", Sum: "h1:x"},
		Binary:                                {Version: "(devel)"},
		"0.3.1-0.20260102030405-abcdefabcdef": {Version: "v0.3.1-0.20260102030405-abcdefabcdef", Sum: "h1:x"},
	} {
		if got := built(&debug.BuildInfo{Main: main}); got != want {
			t.Errorf("%+v is built as %s, want %s", main, got, want)
		}
	}
	// For a checkout, the version comes from git and has no checksum.
	if got := built(&debug.BuildInfo{Main: debug.Module{Version: "v9.9.9"}}); got != Binary || built(nil) != Binary {
		t.Errorf("a checkout is built as %s", got)
	}
}
