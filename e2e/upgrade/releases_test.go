package upgrade

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

// TestLastReleaseIsTested fails when the releases file gains a release that the tests do not know.
func TestLastReleaseIsTested(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(harness.ReadFile(t, harness.ReleasesFile)), "\n")
	if tag, _, _ := strings.Cut(lines[len(lines)-1], " "); tag != releases.Last {
		t.Errorf("%s ends with %s, but releases.Last is %s", harness.ReleasesFile, tag, releases.Last)
	}
}

// TestBuildOfLastRelease checks that only a build that is not cached needs the git history, and that its
// error says how to get it.
func TestBuildOfLastRelease(t *testing.T) {
	t.Parallel()
	built := harness.BuildLastRelease(t)
	out, err := exec.Command(built, "-version").Output()
	if err != nil || !strings.HasPrefix(string(out), "raftlookupd "+releases.Last+" ") {
		t.Errorf("-version printed %q, %v", out, err)
	}
	noRepository := t.TempDir()
	cached, err := releases.Build(harness.ReleasesFile, noRepository, releases.Cache(), releases.Last)
	if err != nil || cached != built {
		t.Errorf("the second time: %q, %v; want %q", cached, err, built)
	}
	_, err = releases.Build(harness.ReleasesFile, noRepository, t.TempDir(), releases.Last)
	if !errors.Is(err, releases.ErrNoHistory) || strings.Contains(err.Error(), "\n") {
		t.Errorf("without a repository: %v; want one line with %q", err, releases.ErrNoHistory)
	}
}
