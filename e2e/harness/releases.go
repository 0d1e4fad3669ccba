package harness

import (
	"errors"
	"sync"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/releases"
)

// These are the tags of the earlier releases.
const (
	FirstRelease  = releases.First
	SecondRelease = releases.Second
	LastRelease   = releases.Last
)

// ReleasesFile is the path of the file that maps release tags to commits.
const ReleasesFile = repoRoot + "/releases"

var errRelease = errors.New("no older program to test with")

// releaseBuilds prevents two tests of this process from building the same release at the same time.
var releaseBuilds sync.Mutex

// Release returns the path of an earlier release's raftlookupd, with its lookupctl in the same
// directory. It is built from the git history on first use and kept in the user's cache.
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
