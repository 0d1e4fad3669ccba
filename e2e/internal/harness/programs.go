package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// repoRoot is the root of the repository, relative to a suite's directory.
const repoRoot = "../.."

// Programs holds the paths of the programs under test. Main sets it before any test runs.
var Programs struct {
	fleet.Programs

	// Dir is the temporary directory that contains the programs.
	Dir string

	// isNsqlookupd is set by E2E_BIN=nsqlookupd, which runs the real nsqlookupd in place of
	// raftlookupd. This validates the tests themselves, because comparing nsqlookupd with itself
	// must find no differences.
	isNsqlookupd bool
}

// buildPrograms fills dir with this tree's programs and those of NSQ, and sets Programs.
func buildPrograms(dir string) (err error) {
	Programs.Dir = dir
	if Programs.Programs, err = fleet.Build(dir, repoRoot); err != nil {
		return err
	}
	switch bin := os.Getenv("E2E_BIN"); bin {
	case "":
	case "nsqlookupd":
		Programs.Raftlookupd = Programs.Nsqlookupd
		Programs.isNsqlookupd = true
	default:
		// Programs run in their own working directories, so a relative path would break.
		Programs.Raftlookupd, err = filepath.Abs(bin)
	}
	return err
}

// Program returns the path of the named program in Programs.Dir.
func Program(name string) string { return filepath.Join(Programs.Dir, name) }

// GoBuild runs "go build -o output pkg" in dir.
func GoBuild(dir, output, pkg string) error {
	cmd := exec.Command("go", "build", "-o", output, pkg)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build %s in %s: %w\n%s", pkg, dir, err, out)
	}
	return nil
}

// SkipForNsqlookupd skips a test of a feature that nsqlookupd lacks, if nsqlookupd is running in
// place of raftlookupd.
func SkipForNsqlookupd(t testing.TB) {
	t.Helper()
	if Programs.isNsqlookupd {
		t.Skip("nsqlookupd stands in for raftlookupd")
	}
}
