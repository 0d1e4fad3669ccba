package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
)

// blocked makes every write of a file in a data path fail, until the returned path is removed.
func blocked(t testing.TB, dir, file string) (path string) {
	t.Helper()
	path = filepath.Join(dir, file+".tmp")
	if err := os.Mkdir(path, 0o755); err != nil {
		t.Error(err)
	}
	return path
}

// formingReplica returns a replica that waits for two others to form a cluster.
func formingReplica(t *testing.T) *Replica {
	t.Helper()
	cfg := testConfig(t)
	cfg.BootstrapExpect = 3
	return open(t, cfg)
}

// If the identity cannot be written after the first entry of the log, the cluster is formed as soon as it can.
func TestIdentityThatCannotBeWrittenWhileForming(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var once sync.Once
		var inTheWay string
		said := new(output.Text)
		c := newUnformedCluster(t, 3, func(_ int, cfg *Config) {
			dir := cfg.DataPath
			cfg.Logger = said.Logger()
			cfg.Host.SyncHook = onFirstEntry(func() {
				once.Do(func() { inTheWay = blocked(t, dir, storage.IdentityFile) })
			})
		})
		said.AwaitLine(t, "waiting to join a cluster", "cannot write "+storage.IdentityFile)
		if err := os.Remove(inTheWay); err != nil {
			t.Fatal(err)
		}
		c.ready()
	})
}

// A replica may crash after the first entry, and before its identity says that the cluster is formed.
func TestCrashAfterTheFirstEntry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := storagetest.New(t)
		id := identityOf(t, dir)
		id.Phase = storage.Forming
		writeIdentity(t, dir, id)
		r := openReady(t, configAt(t, dir))
		if got := r.data.Cluster(); got != id.Cluster {
			t.Errorf("it is of cluster %q, want %q", got, id.Cluster)
		}
	})
}

// No cluster is formed before its id is on disk.
func TestBootstrapWithoutAnIdentity(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.BootstrapExpect = 3
		written := make(chan []byte, 1)
		cfg.Host.SyncHook = onFirstEntry(func() {
			raw, _ := os.ReadFile(filepath.Join(cfg.DataPath, storage.IdentityFile))
			written <- raw
		})
		r := open(t, cfg)
		me := []raft.Server{{ID: raft.ServerID(r.ID()), Address: raft.ServerAddress(r.ID())}}
		inTheWay := blocked(t, r.data.Dir, storage.IdentityFile)
		if err := r.membership.Bootstrap(me); err == nil || !strings.Contains(err.Error(), "cannot write") ||
			r.raft.LastIndex() > 0 {
			t.Errorf("error %v, and %d entries", err, r.raft.LastIndex())
		}
		if err := os.Remove(inTheWay); err != nil {
			t.Fatal(err)
		}
		if err := r.membership.Bootstrap(me); err != nil {
			t.Fatal(err)
		}
		var is storage.Identity
		if err := json.Unmarshal(<-written, &is); err != nil || is.Phase != storage.Forming || is.Cluster == "" {
			t.Errorf("after a crash at the first entry it would not know that it forms a cluster: %+v, %v", is, err)
		}
		waitReady(t, r)
	})
}
