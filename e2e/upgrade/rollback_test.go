package upgrade

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestRollbackToFirstRelease copies topics and channels from a cluster with a newer log format to
// one of the first release, as the changelog describes. It uses import, because the first
// release cannot read newer backups.
func TestRollbackToFirstRelease(t *testing.T) {
	t.Parallel()
	older, newer := harness.NewReplica(t, "old", harness.DefaultTimeouts...),
		harness.NewReplica(t, "new", harness.DefaultTimeouts...)
	older.Bin = harness.Release(t, harness.FirstRelease)
	older.Start(t)
	newer.Start(t)
	if err := older.Post("/channel/create?topic=before&channel=c"); err != nil {
		t.Fatal(err)
	}
	before := filepath.Join(t.TempDir(), "before.snap")
	older.Lookupctl(t, "snapshot", "save", before)
	newer.Lookupctl(t, "snapshot", "restore", before, "--force")
	if channels, err := newer.Channels("before"); err != nil || len(channels) != 1 {
		t.Errorf("restored channels %v, %v", channels, err)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return (&harness.Cluster{Replicas: []*harness.Replica{newer}}).HasFormat(harness.NewestFormat)
	})
	if err := newer.Post("/channel/create?topic=since&channel=c"); err != nil {
		t.Fatal(err)
	}
	since := filepath.Join(t.TempDir(), "since.snap")
	newer.Lookupctl(t, "snapshot", "save", since)
	if out, err := older.TryLookupctl(t, "snapshot", "restore", since, "--force"); err == nil ||
		!strings.Contains(err.Error(), "newer version") {
		t.Errorf("%s accepted a backup in a newer format: %v %s", harness.FirstRelease, err, out)
	}
	older.Lookupctl(t, "import", "--from", newer.HTTP)
	if channels, err := older.Channels("since"); err != nil || len(channels) != 1 {
		t.Errorf("imported channels %v, %v", channels, err)
	}
}

// TestRollbackAfterKill starts earlier releases on this version's data path, after kill -9 and
// after a clean shutdown. Each must continue in a later term, including 0.2.0, which does not read
// the votes file.
func TestRollbackAfterKill(t *testing.T) {
	t.Parallel()
	forReleases(t, mixableReleases, rollBackAfterKill)
}

func rollBackAfterKill(t *testing.T, tag string) {
	r := harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
	older := harness.Release(t, tag)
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

// TestRollbackBeforeForming starts earlier releases on the data path of a replica that never joined
// a cluster. Each must be able to form one.
func TestRollbackBeforeForming(t *testing.T) {
	t.Parallel()
	forReleases(t, mixableReleases, rollBackBeforeForming)
}

func rollBackBeforeForming(t *testing.T, tag string) {
	r := harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
	alone := r.Args
	r.Args = append(slices.Clone(alone), "-bootstrap-expect", "2")
	r.Launch(t)
	harness.Eventually(t, harness.Timeout, func() error { return r.HasLogged("1 of 2 replicas found") })
	r.Stop(t, syscall.SIGTERM)
	r.Bin = harness.Release(t, tag)
	r.Args = alone
	r.Start(t)
}
