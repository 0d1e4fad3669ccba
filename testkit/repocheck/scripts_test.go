package repocheck

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// runWithMocks runs bash with mock programs that hide the real ones. mocks holds the shell
// commands of each program.
func runWithMocks(t *testing.T, mocks map[string]string, args ...string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	for name, commands := range mocks {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+commands+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("bash", args...)
	cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "TMPDIR=" + dir, "CHARTS=" + dir}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestBuildCountsPackagesAndPrintsErrors(t *testing.T) {
	const (
		packages = "net/http\ngithub.com/BurntSushi/toml\nexample.com/~a/b+c_d-e.v2\n"
		failure  = "# example.com/a\na.go:1:1: undefined: b\n"
	)
	mock := `printf '` + packages + `'; [ "$1" = list ] || { printf '` + failure + `'; exit 1; }`
	// The wc of macOS pads its count.
	out, err := runWithMocks(t, map[string]string{"go": mock, "wc": "grep -c ."}, root+"/scripts/build.sh")
	if want := "compiled 1 of up to 3 packages\n" + failure; err == nil || out != want {
		t.Errorf("got %q (%v), want %q and an error", out, err, want)
	}
}

func TestEveryPlantedBugMustBeFound(t *testing.T) {
	// The mocks treat the first search, which has no bug, and the bug alone-never-lost as each case says.
	const passes, fails = "echo 300 seeds passed", "echo Seed 1 FAILED; exit 1"
	for _, c := range []struct{ withoutBug, apply, withBug, complaint string }{
		{passes, "true", fails, ""},
		{fails, "true", fails, "without a bug.\nSeed 1 FAILED"},
		{`echo "$*."; exit 1`, "true", fails, "-reruns 0."}, // Without -dir, the failure outlasts the copy.
		{passes, "true", passes, "alone-never-lost: not found"},
		{passes, "false", fails, "alone-never-lost: the patch no longer applies"},
	} {
		out, err := runWithMocks(t, map[string]string{
			"git": `case "$*" in *alone-never-lost*) ` + c.apply + `; esac`,
			"tar": "",
			"go":  `cp "$TMPDIR/simulate" "$3"`,
			"simulate": `[ -e "$0.ran" ] || { touch "$0.ran"; ` + c.withoutBug + `; exit; }
				case "$*" in *alone-never-lost*) ` + c.withBug + ` ;; *) ` + fails + `; esac`,
		}, root+"/scripts/simulate-planted.sh")
		if (err == nil) != (c.complaint == "") || !strings.Contains(out, c.complaint) {
			t.Errorf("%+v: %v, %s", c, err, out)
		}
	}
}

// macOS and FreeBSD have another tar, and install GNU's as gtar.
func TestChartNeedsGNUTar(t *testing.T) {
	const (
		bsd = `[ "$1" = --version ] && echo "bsdtar 3.5.3"`
		gnu = `echo "tar (GNU tar) 1.35"`
	)
	for _, c := range []struct {
		tar, gtar string
		works     bool
	}{
		{gnu, "exit 127", true},
		{bsd, gnu, true},
		{bsd, "exit 127", false},
	} {
		out, err := runWithMocks(t, map[string]string{"tar": c.tar, "gtar": c.gtar}, root+"/scripts/chart.sh")
		if (err == nil) != c.works || strings.Contains(out, "GNU tar is missing") == c.works {
			t.Errorf("%+v: %v, %s", c, err, out)
		}
	}
}

// In Debian 12, the package prometheus contains promtool. In Debian 13, it is a package of its own.
func TestPromtoolIsFoundInEitherPackage(t *testing.T) {
	_, function, _ := strings.Cut(read(t, root+"/scripts/test-tools.sh"), "\ninstall_prometheus() {")
	function, _, found := strings.Cut(function, "\n}\n")
	if !found {
		t.Fatal("test-tools.sh has no function install_prometheus")
	}
	for release, packages := range map[string]string{
		"Debian 12": `prometheus) echo prometheus promtool`,
		"Debian 13": `prometheus | promtool) echo "$3"`,
	} {
		// A mock package is a list of its programs.
		out, err := runWithMocks(t, map[string]string{
			"apt-get":  `[ "$1" = update ] || case $3 in ` + packages + ` >"$3_1.deb" ;; *) exit 100 ;; esac`,
			"dpkg-deb": `mkdir -p "$3/usr/bin" && for name in $(cat "$2"); do touch "$3/usr/bin/$name"; done`,
			"install":  `shift 2 && ls "$@"`,
		}, "-euc", "install_prometheus() {"+function+"\n}\ninstall_prometheus")
		if err != nil || !strings.Contains(out, "/prometheus\n") || !strings.Contains(out, "/promtool\n") {
			t.Errorf("%s: %v, %s", release, err, out)
		}
	}
}
