package daemon

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// If the disk hangs while the data path is being opened, a daemon that is told to stop still returns and closes its
// ports. It cannot leave them to the kernel, because a thread that waits for a disk may keep the process alive.
func TestStopWhileTheDataPathHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simnet.New(1).Add("machine", "10.0.0.1").Host()
		repaired := make(chan struct{})
		h.SyncHook = func(path string) error {
			if strings.Contains(path, "replica.json") { // The test write before the opening succeeds.
				<-repaired
			}
			return nil
		}
		cfg := config.Default("machine")
		cfg.DataPath = t.TempDir()
		checkPorts := func(wantOpen bool) {
			t.Helper()
			for _, address := range []string{cfg.TCPAddress, cfg.HTTPAddress, cfg.ClusterAddress} {
				if _, err := h.DialContext(t.Context(), "tcp", address); (err == nil) != wantOpen {
					t.Errorf("dial %s: %v, want the port to be open: %v", address, err, wantOpen)
				}
			}
		}

		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- NewOn(h, cfg, discard).Run(ctx) }()
		synctest.Wait()
		checkPorts(true)
		stop()
		select {
		case err := <-ended:
			if err == nil || !strings.Contains(err.Error(), cfg.DataPath) ||
				!strings.Contains(err.Error(), "check the disk") {
				t.Errorf("Run returned %v", err)
			}
		case <-time.After(soon):
			t.Error("Run did not return")
		}
		checkPorts(false)

		// The replica now finishes opening. The daemon must close it, or its goroutines would outlive the bubble.
		close(repaired)
		time.Sleep(time.Minute) // memberlist's probes outlive the daemon.
	})
}
