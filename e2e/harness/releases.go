package harness

import (
	"errors"
	"sync"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/releases"
)

const (
	FirstRelease  = releases.First
	SecondRelease = releases.Second
	LastRelease   = releases.Last
)

// ReleasesFile lists tags with their commits.
const ReleasesFile = repoRoot + "/releases"

var errRelease = errors.New("no older program to test with")

// releaseBuilds prevents two tests of this process from building the same release at the same time.
var releaseBuilds sync.Mutex

// Release returns the raftlookupd of an earlier release, built from the repository's history. The user's cache keeps
// it.
func Release(t testing.TB, tag string) string {
	t.Helper()
	return ReleaseFrom(t, ReleasesFile, tag)
}

// ReleaseFrom is like Release, but looks the tag up in list, which has the format of ReleasesFile.
func ReleaseFrom(t testing.TB, list, tag string) string {
	t.Helper()
	SkipForNsqlookupd(t)
	releaseBuilds.Lock()
	defer releaseBuilds.Unlock()
	bin, err := releases.Build(list, repoRoot, releases.Cache(Programs.Dir), tag)
	if err != nil {
		t.Fatalf("%v: raftlookupd %s: %v", errRelease, tag, err)
	}
	return bin
}
