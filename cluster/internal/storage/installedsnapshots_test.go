package storage_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/recovery"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

// installedSnapshots returns a data path with two snapshots and a log that begins after the newer
// one. It also returns the directories of the snapshots.
func installedSnapshots(t testing.TB) (dir string, folders []string) {
	t.Helper()
	final, _, _ := crashBranches(t)
	dir = crashPath(t)
	n := startCrashNode(t, dir, trailingLogs, nil, false)
	defer n.close()
	n.append(final, 2, 1, 9, 0)
	n.install(final, 4, 20)
	n.install(final, 4, 40)
	n.append(final, 4, 41, 44, 44)
	for _, end := range []string{"4-20-*", "4-40-*"} {
		found, err := filepath.Glob(filepath.Join(dir, storage.SnapshotDir, end))
		if err != nil || len(found) != 1 {
			t.Fatalf("snapshots %v, error %v", found, err)
		}
		folders = append(folders, found[0])
	}
	return dir, folders
}

// A crash may leave parts of a snapshot that was being renamed or removed.
func TestStartWithPartialSnapshots(t *testing.T) {
	base := filepath.Join(t.TempDir(), "data")
	var folders []string
	synctest.Test(t, func(t *testing.T) {
		var dir string
		dir, folders = installedSnapshots(t)
		if err := os.CopyFS(base, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
	})
	final, _, _ := crashBranches(t)
	older, newer := filepath.Base(folders[0]), filepath.Base(folders[1])
	at := func(dir string, path ...string) string {
		return filepath.Join(append([]string{dir, storage.SnapshotDir}, path...)...)
	}
	third := strings.Replace(older, "4-20-", "4-15-", 1) // This snapshot was being deleted.
	for name, leave := range map[string]func(dir string) error{
		"an unfinished one": func(dir string) error {
			return os.CopyFS(at(dir, "4-44-1.tmp"), os.DirFS(at(dir, newer)))
		},
		"an empty one": func(dir string) error { return os.Mkdir(at(dir, "4-44-1.tmp"), 0o755) },
		"one without its state": func(dir string) error {
			return copyMeta(at(dir, newer), at(dir, "4-44-1.tmp"))
		},
		"a third, nothing removed": func(dir string) error {
			return os.CopyFS(at(dir, third), os.DirFS(at(dir, older)))
		},
		"a third, its meta removed":   func(dir string) error { return os.Mkdir(at(dir, third), 0o755) },
		"the older is not there":      func(dir string) error { return os.RemoveAll(at(dir, older)) },
		"the test of the permissions": func(dir string) error { return os.WriteFile(at(dir, "permTest"), nil, 0o644) },
		"the older without its state": func(dir string) error { return os.Remove(at(dir, older, "state.bin")) },
		"the older with half a state": func(dir string) error { return os.Truncate(at(dir, older, "state.bin"), 9) },
		"an identity not renamed": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, storage.IdentityFile+".tmp"), []byte("{"), 0o644)
		},
		"folders of a person":       func(dir string) error { return os.Mkdir(at(dir, "lost+found"), 0o755) },
		"a third without its state": func(dir string) error { return copyMeta(at(dir, older), at(dir, third)) },
	} {
		runInBubble(t, name, func(t *testing.T) {
			dir := trees.Copy(t, base)
			if err := leave(dir); err != nil {
				t.Fatal(err)
			}
			i := image{dir: dir, acked: storage.Entry{Index: 44, Term: 4}}
			i.keeps(t, i.found(t))
			if s, err := recovery.Recover(trees.Copy(t, dir), false, discard); err != nil ||
				s.Registry.Fingerprint != final.states[44].Fingerprint().String() {
				t.Errorf("recovered %+v, error %v", s, err)
			}
			n := startCrashNode(t, dir, trailingLogs, nil, false)
			defer n.close()
			if err := n.lead(final, 9, 1); err != nil {
				t.Error(err)
			}
			if err := n.data.RemoveLeftovers(); err != nil {
				t.Error(err)
			}
			folders, _ := filepath.Glob(at(dir, "*-*"))
			for _, f := range folders {
				if _, err := os.Stat(filepath.Join(f, "meta.json")); err != nil {
					t.Errorf("%s is left: %v", f, err)
				}
			}
		})
	}
}

func copyMeta(from, to string) error {
	raw, err := os.ReadFile(filepath.Join(from, "meta.json"))
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(to, "meta.json"), raw, 0o644)
}

// Raft must not fall back to an older snapshot if the newest one is damaged after it was verified.
// The log begins after the newest snapshot, so entries would be skipped.
func TestRaftDoesNotFallBackToAnOlderSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, folders := installedSnapshots(t)
		s, closeStores := storesOf(t, dir)
		defer closeStores()
		if err := os.Truncate(filepath.Join(folders[1], "state.bin"), 9); err != nil {
			t.Fatal(err)
		}
		c := raft.DefaultConfig()
		c.LocalID, c.Logger, c.NoLegacyTelemetry = "node", hclog.NewNullLogger(), true
		_, wire := raft.NewInmemTransport("node")
		if r, err := raft.NewRaft(c, plainraft.IdleFSM{}, s.Log, s.Stable, s.Snapshots, wire); err == nil {
			t.Errorf("it has started from %d", r.LastIndex())
			_ = r.Shutdown().Error()
		}
	})
}

// A delayed snapshot must not replace a newer state, because the log has no entries to catch up again.
func TestNoOlderSnapshotIsInstalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		final, _, _ := crashBranches(t)
		dir, _ := installedSnapshots(t)
		n := startCrashNode(t, dir, trailingLogs, nil, false)
		defer n.close()
		if err := n.lead(final, 9, 1); err != nil {
			t.Fatal(err)
		}
		if _, err := n.stores.Snapshots.Create(1, 39, 4, crashServers, 1, n.Wire); err == nil {
			t.Error("an older snapshot was begun")
		}
		if got := n.stores.Snapshots.Newest(); got != (storage.Entry{Index: 40, Term: 4}) {
			t.Errorf("the newest is %+v", got)
		}
	})
}

// A replica that has just installed a snapshot takes none of its own until it has a new entry.
func TestNoSnapshotsWhileTheLogIsEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		final, _, _ := crashBranches(t)
		for run, what := range []string{"after the snapshot", "after a start"} {
			dir := crashPath(t)
			n := startCrashNode(t, dir, trailingLogs, nil, false)
			n.append(final, 2, 1, 12, 12)
			n.install(final, 4, 40)
			if run == 1 {
				n.close()
				n = startCrashNode(t, dir, trailingLogs, nil, false)
			}
			err := n.ReloadConfig(raft.ReloadableConfig{
				TrailingLogs:      trailingLogs,
				SnapshotInterval:  5 * time.Millisecond,
				SnapshotThreshold: 8,
				HeartbeatTimeout:  time.Hour,
				ElectionTimeout:   time.Hour,
			})
			if err != nil {
				t.Fatal(err)
			}
			_ = n.Snapshot().Error() // Restart the snapshot timer.
			before := trees.Read(t, filepath.Join(dir, storage.SnapshotDir))
			changed := ""
			if plainraft.BecomesTrue(200*time.Millisecond, func() bool {
				changed = trees.Difference(before, trees.Read(t, filepath.Join(dir, storage.SnapshotDir)))
				return changed != ""
			}) {
				t.Errorf("%s it takes snapshots: %s", what, changed)
			}
			if err := n.lead(final, 9, 1); err != nil {
				t.Error(err)
			}
			n.close()
		}
	})
}
