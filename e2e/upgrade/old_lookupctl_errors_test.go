package upgrade

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

// TestOldLookupctlReadsErrors checks that each release's lookupctl can parse the error of a replica
// that is not ready. Replicas send that error as plain text to clients that do not ask for JSON.
func TestOldLookupctlReadsErrors(t *testing.T) {
	t.Parallel()
	_, unready := harness.StartReadyAndUnready(t)
	for _, tag := range releases.All() {
		lookupctl := filepath.Join(filepath.Dir(harness.Release(t, tag)), "lookupctl")
		for _, command := range []string{"lookup t", "nodes", "topics", "channels t"} {
			if got := runOld(t, lookupctl, unready, strings.Fields(command)); got.code != 1 ||
				!strings.Contains(got.stderr, " NOT_READY: ") {
				t.Errorf("lookupctl %s of %s: %s", command, tag, got)
			}
		}
	}
}
