package daemon

import (
	"net/http"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/datapath"
)

// The first response of a standalone replica is a success, on a new data path and after a restart.
// Raft's own timeout is longer than standaloneLimit here, so the replica must not wait for it.
func TestStandaloneServesItsFirstRequest(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		cfg := testConfig(t, "r1")
		cfg.RaftTimeout = 10 * time.Second
		for range 2 {
			r := m.launch(m.daemon(cfg))
			if code, body := r.get("/topics"); code != http.StatusOK {
				t.Fatalf("%d %s", code, body)
			}
			r.stopped()
		}
	})
}

// A start waits for the default directory only while the process that has it is stopping.
func TestSecondLookupdDoesNotWaitForTheFirst(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(datapath.Variable, "")
	cfg := testConfig(t, "r1")
	cfg.DataPath = config.Default("").DataPath
	patience := func() time.Duration {
		places, err := datapath.Find("")
		if err != nil {
			t.Fatal(err)
		}
		return handoverPatience(places.Working)
	}
	first := start(t, cfg)
	if got := patience(); got != signalWait {
		t.Errorf("waits %s for a running replica", got)
	}
	first.stopped()

	cfg.DataPath = "./raftlookupd.data/" // It holds only the replica's lock, as one that is stopping does.
	start(t, cfg)
	if got := patience(); got != handoverWait {
		t.Errorf("waits %s for a stopping replica", got)
	}
}
