package daemon

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/datapath"
)

// Startup waits the full releaseWait for the default directory only if the process that holds it
// is shutting down.
func TestSecondLookupdDoesNotWaitForTheFirst(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(datapath.Variable, "")
	cfg := testConfig(t, "r1")
	cfg.DataPath = config.Default("").DataPath
	patience := func() time.Duration {
		return releasePatience(datapath.Find("").Working)
	}
	first := start(t, cfg)
	if got := patience(); got != signalWait {
		t.Errorf("startup waits %s for a running replica", got)
	}
	first.stopped()

	// With an explicit path the daemon holds only the replica's lock, just like one that is
	// shutting down.
	cfg.DataPath = "./raftlookupd.data/"
	start(t, cfg)
	if got := patience(); got != releaseWait {
		t.Errorf("startup waits %s for a stopping replica", got)
	}
}
