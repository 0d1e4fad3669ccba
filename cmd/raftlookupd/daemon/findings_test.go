package daemon

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// reports waits until the replica's summary and findings contain all the given strings, and returns
// their text.
func (r *running) reports(parts ...string) (text string) {
	r.t.Helper()
	eventually.True(r.t, 2*soon, fmt.Sprintf("the status has %q", parts), func() error {
		var s api.Status
		_, body := r.get("/cluster/status")
		if err := json.Unmarshal([]byte(body), &s); err != nil {
			return err
		}
		text = fmt.Sprint(s.Summary, s.Findings)
		for _, part := range parts {
			if !strings.Contains(text, part) {
				return fmt.Errorf("%s reports %s", s.Name, text)
			}
		}
		return nil
	})
	return text
}

// stoppedCluster forms a cluster of three and stops it. It returns configurations that restart the
// replicas at the same addresses.
func (m machine) stoppedCluster() []config.Config {
	m.t.Helper()
	var replicas []*running
	for _, name := range []string{"r1", "r2", "r3"} {
		cfg := testConfig(m.t, name)
		cfg.RaftTimeout = 300 * time.Millisecond
		cfg.BootstrapExpect = 3
		if len(replicas) > 0 {
			cfg.Join = []string{replicas[0].Addresses().Gossip}
		}
		replicas = append(replicas, m.launch(m.daemon(cfg)))
	}
	for _, r := range replicas {
		r.reports("3 of 3 voters are healthy")
	}
	for _, r := range replicas {
		r.stop()
	}
	var configs []config.Config
	for _, r := range replicas {
		r.stopped()
		configs = append(configs, r.cfg)
	}
	return configs
}

func TestRecoverOnTwoSurvivorsIsASplitBrain(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		configs := m.stoppedCluster()
		var survivors []*running
		for _, cfg := range configs[:2] {
			if _, err := cluster.Recover(cfg.DataPath, false, discard); err != nil {
				t.Fatal(err)
			}
			cfg.Join = nil
			survivors = append(survivors, m.launch(m.daemon(cfg)))
		}
		survivors[0].reports("split_brain", "split brain with r2:")
		survivors[1].reports("split_brain", "split brain with r1:")

		// An unrelated cluster at the same address is not a split brain.
		survivors[1].stopped()
		unrelated := configs[1]
		unrelated.DataPath = t.TempDir()
		unrelated.Join = nil
		unrelated.BootstrapExpect = 1
		m.launch(m.daemon(unrelated)).reports("All is well")
		survivors[0].reports("All is well")
	})
}

func TestTwoEmptyVolumes(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		configs := m.stoppedCluster()
		configs[1].DataPath = t.TempDir()
		configs[2].DataPath = t.TempDir()
		var replicas []*running
		for _, cfg := range configs {
			replicas = append(replicas, m.launch(m.daemon(cfg)))
		}
		replicas[0].reports("lookups fail", "r2 and r3 restarted without their data", "raftlookupd recover")
		replicas[1].reports("the existing cluster (r1) has no leader", "raftlookupd recover")
	})
}

func TestFilesThatWouldStopARestart(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		dir := t.TempDir()
		write := func(name, text string) string {
			path := filepath.Join(dir, name)
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			return path
		}
		const key = "a2tra2tra2tra2tra2traw==\n"
		keyFile := write("key", key)
		settings := fmt.Sprintf("gossip_key_file = %q\n", keyFile)
		cfg := testConfig(t, "r1")
		d := m.daemon(cfg)
		d.WatchConfig([]string{"-config", write("config.toml", settings)}, nil)
		r := m.launch(d)

		write("config.toml", "raft_timeout = fast\n")
		r.reports("problem", "restart_blocked", "r1 will fail to start", "config.toml, line 1")

		write("config.toml", fmt.Sprintf("auth_file = %q\n", write("auth.toml", "token = hunter\n")))
		if text := r.reports("auth.toml is invalid"); strings.Contains(text, "hunter") {
			t.Errorf("the finding quotes the auth file: %s", text)
		}

		write("key", "no key\n")
		write("config.toml", settings)
		r.reports("-gossip-key-file")

		write("key", key)
		r.reports("All is well")

		if err := os.WriteFile(filepath.Join(cfg.DataPath, "replica.json"), []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
		r.reports("restart_blocked", "replica.json")

		// Permissions do not apply to root, so make the directory unwritable by removing it.
		if err := os.RemoveAll(filepath.Join(cfg.DataPath, "snapshots")); err != nil {
			t.Fatal(err)
		}
		r.reports("snapshot directory is not writable")
	})
}
