package harness

import (
	"path/filepath"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

// LastRelease is the tag of the release before this version.
const LastRelease = releases.Last

// ReleasesFile is the path of the file that maps release tags to commits.
const ReleasesFile = repoRoot + "/releases"

// BuildLastRelease returns the path of the last release's raftlookupd. The lookupctl of that release is
// in the same directory. Both programs are built from the git history on first use and kept in the
// user's cache.
func BuildLastRelease(t testing.TB) string {
	t.Helper()
	SkipForNsqlookupd(t)
	bin, err := releases.Build(ReleasesFile, repoRoot, releases.Cache(), LastRelease)
	if err != nil {
		t.Fatalf("build raftlookupd %s: %v", LastRelease, err)
	}
	return bin
}

// OlderNSQ returns the path of nsqlookupd, nsqd or nsqadmin from an earlier version of NSQ. The
// program is cached in the same way as the last release.
func OlderNSQ(t testing.TB, version, program string) string {
	t.Helper()
	dir, err := releases.BuildNSQ(repoRoot, releases.Cache(), version)
	if err != nil {
		t.Fatalf("build NSQ %s: %v", version, err)
	}
	return filepath.Join(dir, program)
}
