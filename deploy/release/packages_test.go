package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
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

// checkoutLastRelease copies the files of the last release into a new directory.
func checkoutLastRelease(t *testing.T) (dir, number string) {
	t.Helper()
	releases, err := os.ReadFile(filepath.Join(root, "releases"))
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(releases))
	tag, commit := fields[len(fields)-2], fields[len(fields)-1]
	dir = t.TempDir()
	run(t, "bash", "-c", `set -o pipefail; git -c safe.directory='*' -C "$0" archive "$1" | tar -x -C "$2"`,
		root, commit, dir)
	return dir, strings.TrimPrefix(tag, "v")
}

// TestPackages runs packages_test.sh under systemd, in a new Debian for each format.
func TestPackages(t *testing.T) {
	needsRoot(t, "mmdebstrap", "systemd-nspawn")
	debian, target := filepath.Join(t.TempDir(), "debian"), Target{"linux", "amd64"}
	run(t, "mmdebstrap", "--variant=apt", "--include=systemd-sysv,rpm", "trixie", debian)
	later := checkout(t)
	run(t, "sed", "-i", "1i # A new comment.", later+"/deploy/systemd/raftlookupd.default")
	released, number := checkoutLastRelease(t)
	before := makeRelease(t, released, number, target)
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
				"--bind-ro="+before+":/before", "--bind-ro="+now+":/now", "--bind-ro="+next+":/next",
				"--bind-ro="+script+":/test.sh",
				"--boot", "systemd.show_status=no", "systemd.run=timeout 200 bash /test.sh "+format)
		})
	}
}
