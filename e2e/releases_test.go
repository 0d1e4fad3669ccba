package e2e

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/releases"
)

const (
	firstRelease  = releases.First
	secondRelease = releases.Second
	lastRelease   = releases.Last
)

// mixableReleases can share a cluster with this version, and run on a data path that it has written.
var mixableReleases = releases.All()[1:]

// releasesFile lists tags with their commits.
const releasesFile = "../releases"

var errRelease = errors.New("no older program to test with")

// releaseBuilds prevents two tests of this process from building the same release at the same time.
var releaseBuilds sync.Mutex

// release returns the raftlookupd of an earlier release, built from the repository's history. The user's cache keeps
// it.
func release(t testing.TB, tag string) string {
	t.Helper()
	oursOnly(t)
	releaseBuilds.Lock()
	defer releaseBuilds.Unlock()
	bin, err := releases.Build(releasesFile, "..", releases.Cache(programs.dir), tag)
	if err != nil {
		t.Fatalf("%v: raftlookupd %s: %v", errRelease, tag, err)
	}
	return bin
}

// TestReleasesAreAllTested fails when the releases file gains a release that the tests do not know.
func TestReleasesAreAllTested(t *testing.T) {
	var listed []string
	for line := range strings.Lines(readText(t, releasesFile)) {
		if tag, _, _ := strings.Cut(line, " "); strings.HasPrefix(tag, "v") {
			listed = append(listed, tag)
		}
	}
	if !slices.Equal(listed, releases.All()) {
		t.Errorf("%s lists %v, but package releases has %v", releasesFile, listed, releases.All())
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

// TestRelease builds the first release into an empty cache, and uses the cache the second time. Without the history,
// the error must say what to do.
func TestRelease(t *testing.T) {
	t.Parallel()
	oursOnly(t)
	cache := t.TempDir()
	first, err := releases.Build(releasesFile, "..", cache, firstRelease)
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(first, "-version").Output()
	if err != nil || !strings.HasPrefix(string(out), "raftlookupd "+firstRelease+" ") {
		t.Errorf("it says %q, %v", out, err)
	}
	again, err := releases.Build(releasesFile, t.TempDir(), cache, firstRelease) // the cache needs no repository
	if err != nil || again != first {
		t.Errorf("the second time: %q, %v; want %q", again, err, first)
	}
	left, err := os.ReadDir(cache)
	if err != nil || len(left) != 1 {
		t.Errorf("%d files in the cache, %v; want the program's directory alone", len(left), err)
	}
	_, err = releases.Build(releasesFile, t.TempDir(), t.TempDir(), firstRelease)
	if !errors.Is(err, releases.ErrNoHistory) || strings.Contains(err.Error(), "\n") {
		t.Errorf("without a repository: %v; want one line with %q", err, releases.ErrNoHistory)
	}
	if _, err := releases.Commit(releasesFile, "v9.9.9"); err == nil {
		t.Error("an unknown release has a commit")
	}
}
