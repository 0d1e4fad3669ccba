package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
)

// crashed returns the data path of a replica that has crashed during its first start. It has an identity, and what
// prepare has done to the log.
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

// A crash is possible after each step of the first start. The next start goes on or begins again.
func TestCrashInTheFirstStart(t *testing.T) {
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

// A log with a first entry is kept, even if the identity does not say that it has entries.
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

func identityOf(t testing.TB, dir string) storage.Identity {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(dir, storage.IdentityFile))
	if err != nil {
		t.Fatal(err)
	}
	var id storage.Identity
	if err := json.Unmarshal(raw, &id); err != nil {
		t.Fatal(err)
	}
	return id
}

func writeIdentity(t testing.TB, dir string, id storage.Identity) {
	t.Helper()
	raw, err := json.Marshal(id)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, storage.IdentityFile), raw, 0o644); err != nil {
		t.Fatal(err)
	}
}
