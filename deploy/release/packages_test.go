package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/version"
)

// needsRoot skips the test without root or without a tool, unless E2E_STRICT is set.
func needsRoot(t *testing.T, tools ...string) {
	t.Helper()
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil || os.Getuid() != 0 {
			if os.Getenv("E2E_STRICT") != "" {
				t.Fatalf("needs root and %s", tool)
			}
			t.Skipf("needs root and %s: not checked", tool)
		}
	}
}

// run runs a command, which must succeed.
func run(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%q: %v\n%s", args, err, out)
	}
}

// checkoutRelease copies the files of a release into a new directory.
func checkoutRelease(t *testing.T, tag string) string {
	t.Helper()
	to := t.TempDir()
	run(t, "bash", "-c", `set -o pipefail; cd "$0"; commit=$(awk -v tag="$2" '$1 == tag {print $2}' releases)
		git -c safe.directory='*' archive "$commit" | tar -x -C "$1"`, root, to, tag)
	return to
}

// TestPackages runs packages_test.sh under systemd, in a new Debian for each format.
func TestPackages(t *testing.T) {
	needsRoot(t, "mmdebstrap", "systemd-nspawn")
	debian, target := filepath.Join(t.TempDir(), "debian"), Target{"linux", "amd64"}
	run(t, "mmdebstrap", "--variant=apt", "--include=systemd-sysv,rpm", "trixie", debian)
	first := checkoutRelease(t, "v0.1.0")
	run(t, "make", "-C", first, "build")
	later := checkout(t)
	run(t, "sed", "-i", "1i # A new comment.", later+"/deploy/systemd/raftlookupd.default")
	older := makeRelease(t, checkoutRelease(t, "v0.5.0"), "0.5.0", target)
	before := makeRelease(t, checkoutRelease(t, "v1.4.4"), "1.4.3", target)
	now, next := makeRelease(t, root, version.Binary, target), makeRelease(t, later, "99.0.0", target)
	script, err := filepath.Abs("packages_test.sh")
	if err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"deb", "rpm"} {
		t.Run(format, func(t *testing.T) {
			// The container discards its changes to the directory, and exits with the script's exit
			// code.
			run(t, "systemd-nspawn", "--directory="+debian, "--volatile=overlay", "--private-network",
				"--register=no", "--keep-unit",
				"--bind-ro="+first+":/v0.1.0", "--bind-ro="+now+":/now", "--bind-ro="+next+":/next",
				"--bind-ro="+older+":/older", "--bind-ro="+before+":/before", "--bind-ro="+script+":/test.sh",
				"--boot", "systemd.show_status=no", "systemd.run=timeout 200 bash /test.sh "+format)
		})
	}
}
