package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/releases"
)

// A backup that an earlier release has saved can be restored today.
func TestBackupsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	for _, tag := range releases.All() {
		t.Run(tag, func(t *testing.T) {
			t.Parallel()
			backup := filepath.Join(t.TempDir(), "backup")
			run := func(program string, r *replica, args ...string) {
				t.Helper()
				if out, err := exec.CommandContext(t.Context(), program,
					append([]string{"--addr", "http://" + r.http}, args...)...).CombinedOutput(); err != nil {
					t.Fatalf("lookupctl %v: %v\n%s", args, err, out)
				}
			}
			old := newReplica(t, "r1", defaultTimes...)
			old.bin = release(t, tag)
			old.start(t)
			if err := old.post("/channel/create?topic=kept&channel=c"); err != nil {
				t.Fatal(err)
			}
			run(filepath.Join(filepath.Dir(old.bin), "lookupctl"), old, "snapshot", "save", backup)
			present := newReplica(t, "r1", defaultTimes...)
			present.start(t)
			run(programs.lookupctl, present, "snapshot", "inspect", backup)
			run(programs.lookupctl, present, "snapshot", "restore", "--force", backup)
			if got, err := present.channels("kept"); err != nil || len(got) != 1 || got[0] != "c" {
				t.Errorf("restored channels %q, error %v", got, err)
			}
		})
	}
}
