package harness

import (
	"path/filepath"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

// These are the tags of the earlier releases.
const (
	FirstRelease  = releases.First
	SecondRelease = releases.Second
	LastRelease   = releases.Last
)

// ReleasesFile is the path of the file that maps release tags to commits.
const ReleasesFile = repoRoot + "/releases"

// Release returns the path of an earlier release's raftlookupd. The lookupctl of that release is in
// the same directory. Both programs are built from the git history on first use and kept in the
// user's cache.
func Release(t testing.TB, tag string) string {
	t.Helper()
	SkipForNsqlookupd(t)
	bin, err := releases.Build(ReleasesFile, repoRoot, releases.Cache(), tag)
	if err != nil {
		t.Fatalf("build raftlookupd %s: %v", tag, err)
	}
	return bin
}

// OlderNSQ returns the path of nsqlookupd, nsqd or nsqadmin from an earlier version of NSQ. The
// program is cached in the same way as a Release.
func OlderNSQ(t testing.TB, version, program string) string {
	t.Helper()
	dir, err := releases.BuildNSQ(repoRoot, releases.Cache(), version)
	if err != nil {
		t.Fatalf("build NSQ %s: %v", version, err)
	}
	return filepath.Join(dir, program)
}
