package upgrade

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

// mixableReleases can share a cluster with this version, and can run on a data path that it has
// written.
var mixableReleases = releases.All()[1:]

// TestReleasesAreAllTested fails when the releases file gains a release that the tests do not know.
func TestReleasesAreAllTested(t *testing.T) {
	var listed []string
	for line := range strings.Lines(harness.ReadFile(t, harness.ReleasesFile)) {
		if tag, _, _ := strings.Cut(line, " "); strings.HasPrefix(tag, "v") {
			listed = append(listed, tag)
		}
	}
	if !slices.Equal(listed, releases.All()) {
		t.Errorf("%s lists %v, but package releases has %v", harness.ReleasesFile, listed, releases.All())
	}
}

// forReleases runs a parallel subtest for each release.
func forReleases(t *testing.T, tags []string, test func(t *testing.T, tag string)) {
	for _, tag := range tags {
		t.Run(tag, func(t *testing.T) {
			t.Parallel()
			test(t, tag)
		})
	}
}

// TestRelease builds the first release into an empty cache, and checks that a second build uses the
// cache. Without the git history, the error must say how to get it.
func TestRelease(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	cache := t.TempDir()
	first, err := releases.Build(harness.ReleasesFile, "../..", cache, harness.FirstRelease)
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(first, "-version").Output()
	if err != nil || !strings.HasPrefix(string(out), "raftlookupd "+harness.FirstRelease+" ") {
		t.Errorf("-version printed %q, %v", out, err)
	}
	// A cache hit must not need the repository.
	again, err := releases.Build(harness.ReleasesFile, t.TempDir(), cache, harness.FirstRelease)
	if err != nil || again != first {
		t.Errorf("the second time: %q, %v; want %q", again, err, first)
	}
	left, err := os.ReadDir(cache)
	if err != nil || len(left) != 1 {
		t.Errorf("%d files in the cache, %v; want the program's directory alone", len(left), err)
	}
	_, err = releases.Build(harness.ReleasesFile, t.TempDir(), t.TempDir(), harness.FirstRelease)
	if !errors.Is(err, releases.ErrNoHistory) || strings.Contains(err.Error(), "\n") {
		t.Errorf("without a repository: %v; want one line with %q", err, releases.ErrNoHistory)
	}
	if _, err := releases.Commit(harness.ReleasesFile, "v9.9.9"); err == nil {
		t.Error("an unknown release has a commit")
	}
}
