package daemon

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// A cluster member fails at each step of its start in turn, while its peer keeps calling it. Run
// must return only the cause, and must release the ports and the data path.
func TestDaemonExitsAfterEachStartFailure(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		first := m.start(testConfig(t, "r1"))
		cfg := testConfig(t, "r2")
		cfg.Reader = true
		cfg.BootstrapExpect = 0
		cfg.Join = []string{first.Addresses().Gossip}
		second := m.start(cfg)
		cfg.ClusterAddress = second.Addresses().Cluster
		eventually.True(t, soon, "r1 lists r2", func() error {
			if _, body := first.get("/cluster/status"); !strings.Contains(body, `"r2"`) {
				return errors.New(body)
			}
			return nil
		})
		second.stopped()
		keepSurveying(t, first)

		taken := m.listening().Addr().String()
		takenUDP, err := m.host.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = takenUDP.Close() }()
		garbage := filepath.Join(t.TempDir(), "garbage")
		if err := os.WriteFile(garbage, []byte("{garbage"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			cause  string
			change func(*config.Config)
		}{
			{garbage, func(c *config.Config) { c.Security.AuthFile = garbage }},
			{"-tcp-address", func(c *config.Config) { c.TCPAddress = taken }},
			{"-http-address", func(c *config.Config) { c.HTTPAddress = taken }},
			{"-cluster-address", func(c *config.Config) { c.ClusterAddress = taken }},
			{garbage, func(c *config.Config) { c.DataPath = garbage }},
			{garbage, func(c *config.Config) { c.ClusterTLS.GossipKeys = garbage }},
			{"-gossip-address", func(c *config.Config) { c.GossipAddress = takenUDP.LocalAddr().String() }},
		} {
			failing := cfg
			step.change(&failing)
			err := m.run(failing)
			if err == nil || !strings.Contains(err.Error(), step.cause) || strings.Contains(err.Error(), "\n") {
				t.Errorf("error %q, want one about %s", err, step.cause)
			}
		}
		m.start(cfg)
	})
}

// keepSurveying makes a daemon call the other replicas until the test ends, as its console does.
func keepSurveying(t *testing.T, r *running) {
	ctx, stop := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	polling.Go(func() {
		await.Tick(ctx, 2*time.Millisecond, func(time.Duration) {
			r.get("/cluster/status")
		})
	})
	t.Cleanup(func() {
		stop()
		polling.Wait()
	})
}
