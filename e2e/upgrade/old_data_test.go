package upgrade

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// TestDeletionsAndBackupTimeSurvive hands a data path from each release since 0.5.0 to this version,
// and the other way round. The time in backup.json must be reported, and a deletion that only the
// snapshot remembers must still be undone with its channels.
func TestDeletionsAndBackupTimeSurvive(t *testing.T) {
	t.Parallel()
	forReleases(t, releases.All()[4:], func(t *testing.T, tag string) {
		reopenData(t, harness.Release(t, tag), harness.Programs.Raftlookupd)
		reopenData(t, harness.Programs.Raftlookupd, harness.Release(t, tag))
	})
}

func reopenData(t *testing.T, writer, reader string) {
	r := harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
	r.Bin = writer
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

	r.Bin = reader
	r.Start(t)
	if got := lastBackup(t, r); saved.IsZero() || !got.Equal(saved) {
		t.Errorf("the last backup was at %v, and is now at %v", saved, got)
	}
	r.Stop(t, syscall.SIGTERM)

	// "raftlookupd recover" leaves a snapshot and an empty log.
	recovery := exec.Command(writer, "recover", "-data-path", r.DataPath, "-yes")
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
