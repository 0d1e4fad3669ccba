package upgrade

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// TestRollbackAfterKill starts the last release on this version's data path, after kill -9 and after
// a clean shutdown. It must continue in a later term.
func TestRollbackAfterKill(t *testing.T) {
	t.Parallel()
	r := harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
	older := harness.BuildLastRelease(t)
	var term uint64
	creates := func(topic string) {
		t.Helper()
		r.Start(t)
		if err := r.Post("/topic/create?topic=" + topic); err != nil {
			t.Fatal(err)
		}
		now := r.Term(t)
		if now <= term {
			t.Errorf("term %d follows term %d", now, term)
		}
		term = now
	}
	r.Bin = older
	creates("old")
	r.Stop(t, syscall.SIGTERM)
	r.Bin = harness.Programs.Raftlookupd
	creates("new")
	r.Kill()
	r.Bin = older
	creates("killed")
	r.Kill()
	r.Bin = harness.Programs.Raftlookupd
	creates("newer")
	r.Stop(t, syscall.SIGTERM)
	r.Bin = older
	creates("back")
	if err := harness.HasAllTopics(r.Lookupd, []string{"old", "new", "killed", "newer", "back"}); err != nil {
		t.Error(err)
	}
}

// TestRollbackKeepsDeletionsAndBackupTime hands this version's data path to the last release. It must
// report the time in backup.json, and undo a deletion that only the snapshot remembers.
func TestRollbackKeepsDeletionsAndBackupTime(t *testing.T) {
	t.Parallel()
	r := harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
	r.Start(t)
	lone := &harness.Cluster{Replicas: []*harness.Replica{r}}
	harness.Eventually(t, harness.Timeout, func() error { return lone.HasFormat(harness.NewestFormat) })
	err := errors.Join(r.Post("/channel/create?topic=orders&channel=billing"), r.Post("/topic/delete?topic=orders"))
	if err != nil {
		t.Fatal(err)
	}
	r.Lookupctl(t, "snapshot", "save", filepath.Join(t.TempDir(), "backup"))
	harness.Eventually(t, harness.Timeout, func() error {
		_, err := os.Stat(filepath.Join(r.DataPath, "backup.json"))
		return err
	})
	saved := lastBackup(t, r)
	r.Stop(t, syscall.SIGTERM)

	r.Bin = harness.BuildLastRelease(t)
	r.Start(t)
	if got := lastBackup(t, r); saved.IsZero() || !got.Equal(saved) {
		t.Errorf("the last backup was at %v, and is now at %v", saved, got)
	}
	r.Stop(t, syscall.SIGTERM)

	// "raftlookupd recover" leaves a snapshot and an empty log.
	recovery := exec.Command(harness.Programs.Raftlookupd, "recover", "-data-path", r.DataPath, "-yes")
	recovery.Env = subprocess.Environ()
	if out, err := recovery.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	r.Start(t)
	if err := errors.Join(r.Post("/topic/undelete?topic=orders"), r.HasChannel("orders", "billing")); err != nil {
		t.Error(err)
	}
}

func lastBackup(t *testing.T, r *harness.Replica) time.Time {
	t.Helper()
	var status struct {
		LastBackup time.Time `json:"last_backup"`
	}
	if err := harness.Call(r.Client, http.MethodGet, "http://"+r.HTTP+"/cluster/status", "", &status); err != nil {
		t.Fatal(err)
	}
	return status.LastBackup
}

// TestRollbackBeforeForming starts the last release on the data path of a replica that never joined
// a cluster. It must be able to form one.
func TestRollbackBeforeForming(t *testing.T) {
	t.Parallel()
	r := harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
	alone := r.Args
	r.Args = append(slices.Clone(alone), "-bootstrap-expect", "2")
	r.Launch(t)
	harness.Eventually(t, harness.Timeout, func() error { return r.HasLogged("1 of 2 replicas found") })
	r.Stop(t, syscall.SIGTERM)
	r.Bin = harness.BuildLastRelease(t)
	r.Args = alone
	r.Start(t)
}
