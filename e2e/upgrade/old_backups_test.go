package upgrade

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

// TestBackupsOfEarlierReleases checks that this version restores a backup saved by each earlier
// release.
func TestBackupsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	for _, tag := range releases.All() {
		t.Run(tag, func(t *testing.T) {
			t.Parallel()
			backup := filepath.Join(t.TempDir(), "backup")
			run := func(program string, r *harness.Replica, args ...string) {
				t.Helper()
				if out, err := exec.CommandContext(t.Context(), program,
					append([]string{"--addr", "http://" + r.HTTP}, args...)...).CombinedOutput(); err != nil {
					t.Fatalf("lookupctl %v: %v\n%s", args, err, out)
				}
			}
			old := harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
			old.Bin = harness.Release(t, tag)
			old.Start(t)
			if err := old.Post("/channel/create?topic=kept&channel=c"); err != nil {
				t.Fatal(err)
			}
			run(filepath.Join(filepath.Dir(old.Bin), "lookupctl"), old, "snapshot", "save", backup)
			present := harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
			present.Start(t)
			run(harness.Programs.Lookupctl, present, "snapshot", "inspect", backup)
			run(harness.Programs.Lookupctl, present, "snapshot", "restore", "--force", backup)
			if got, err := present.Channels("kept"); err != nil || len(got) != 1 || got[0] != "c" {
				t.Errorf("restored channels %q, error %v", got, err)
			}
		})
	}
}
