package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
)

// crashed returns the data path of a replica that crashed during its first start. It has an identity file, and whatever
// prepare adds.
func crashed(t testing.TB, prepare func(dir string)) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	d, err := storage.OpenDataPath(dir, "r1", false)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := d.Update(func(me *storage.Identity) { me.Incarnation = 1 }); err != nil {
		t.Fatal(err)
	}
	prepare(dir)
	return dir
}

// After a crash at any step of the first start, the next start succeeds.
func TestCrashDuringTheFirstStart(t *testing.T) {
	log := func(prepare func(*raftboltdb.BoltStore)) func(string) {
		return func(dir string) { storagetest.WithLog(t, dir, prepare) }
	}
	for name, prepare := range map[string]func(dir string){
		"no log yet": func(string) {},
		"snapshot folder": func(dir string) {
			if err := os.Mkdir(filepath.Join(dir, storage.SnapshotDir), 0o755); err != nil {
				t.Fatal(err)
			}
		},
		"empty file": func(dir string) {
			if err := os.WriteFile(filepath.Join(dir, storage.LogFile), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		},
		"file without buckets": func(dir string) {
			db, err := bbolt.Open(filepath.Join(dir, storage.LogFile), 0o600, &bbolt.Options{NoFreelistSync: true})
			if err != nil {
				t.Fatal(err)
			}
			if err := db.Close(); err != nil {
				t.Fatal(err)
			}
		},
		"empty log": log(func(*raftboltdb.BoltStore) {}),
		"term without entry": log(func(s *raftboltdb.BoltStore) {
			if err := s.SetUint64([]byte("CurrentTerm"), 1); err != nil {
				t.Fatal(err)
			}
		}),
	} {
		runInBubble(t, name, func(t *testing.T) {
			dir := crashed(t, prepare)
			r := openReady(t, configAt(t, dir))
			register(t, session(t, r, 1), "topic", "")
			if !lists(read(t, r), "topic", 1) {
				t.Error("the registration is missing")
			}
			if got := identityOf(t, dir); got.Phase != storage.Member || got.Cluster == "" || got.Incarnation <= 1 {
				t.Errorf("identity %+v", got)
			}
		})
	}
}

// A log that has entries is kept, even if the identity file does not record that yet.
func TestCrashAfterTheBootstrap(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := storagetest.New(t)
		whole := identityOf(t, dir)
		half := whole
		half.Phase = storage.Admitted
		writeIdentity(t, dir, half)
		r := openReady(t, configAt(t, dir))
		if !lists(read(t, r), "topic-1", 1) {
			t.Error("the registry was forgotten")
		}
		if got := identityOf(t, dir); got.Phase != storage.Member || got.Cluster != whole.Cluster {
			t.Errorf("identity %+v, want bootstrapped and of cluster %s", got, whole.Cluster)
		}
	})
}

// A replica may crash after choosing a cluster ID and before storing the first entry. The next start uses the same ID.
func TestCrashWhileForming(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := crashed(t, func(string) {})
		id := identityOf(t, dir)
		id.Cluster, id.Phase = storage.RandomID(), storage.Forming
		writeIdentity(t, dir, id)
		r := openReady(t, configAt(t, dir))
		if got := r.data.Cluster(); got != id.Cluster {
			t.Errorf("cluster %s, want %s", got, id.Cluster)
		}
		if identityOf(t, dir).Phase == storage.Forming {
			t.Error("still forming")
		}
	})
}

// formingReplica returns a replica that waits for two others to form a cluster.
func formingReplica(t *testing.T) *Replica {
	t.Helper()
	cfg := testConfig(t)
	cfg.BootstrapExpect = 3
	return open(t, cfg)
}

// A replica may crash after its first entry, before the identity file records that the cluster has formed.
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

func TestClusterIDIsStoredBeforeTheFirstEntry(t *testing.T) {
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

// If the disk is full at the first start, the replica bootstraps once there is space. It must not store the term before
// that, although the term would fit, because the library would then refuse a second attempt.
func TestBootstrapWaitsForSpace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		syncLog, filled := cfg.Host.SyncHook, make(chan struct{})
		cfg.Host.SyncHook = func(path string) error {
			// Hold the bootstrap at its first step, which stores the cluster ID, until the disk is full.
			var id storage.Identity
			if strings.HasPrefix(filepath.Base(path), storage.IdentityFile) {
				if raw, _ := os.ReadFile(path); json.Unmarshal(raw, &id) == nil && id.Phase == storage.Forming {
					<-filled
				}
			}
			return syncLog(path)
		}
		r := open(t, cfg)
		disk.fill()
		r.stores.Space.Note(syscall.ENOSPC)
		close(filled)
		if plainraft.BecomesTrue(30*time.Second, func() bool { return r.data.Cluster() != "" }) {
			t.Error("it has formed a cluster on a full disk")
		}
		disk.repair()
		waitReady(t, r)
		if term, err := r.stores.Stable.GetUint64([]byte("CurrentTerm")); err != nil || term == 0 {
			t.Errorf("term %d, error %v", term, err)
		}
	})
}

// A bootstrap that fails to write its entry has already stored its term. hashicorp/raft then
// rejects another attempt until the replica has restarted, so the write itself is repeated.
func TestFailedBootstrapWaitsForTheDisk(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		disk.failAfter(writesBeforeFirstEntry, diskError("write", syscall.ENOSPC))
		r := open(t, cfg)
		time.Sleep(10 * time.Second)
		if ready, reason := r.Ready(); ready || reason != "its disk is full" {
			t.Errorf("ready %v, reason %q", ready, reason)
		}
		disk.repair()
		waitReady(t, r)
	})
}
