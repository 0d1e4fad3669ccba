package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// TestUpgradeWayBack copies topics and channels from a cluster with a raised format to a cluster of the first
// release, as docs/upgrading.md describes. It uses import, because the first release cannot read the newer files.
func TestUpgradeWayBack(t *testing.T) {
	t.Parallel()
	older, newer := newReplica(t, "old", defaultTimes...), newReplica(t, "new", defaultTimes...)
	older.bin = release(t, firstRelease)
	older.start(t)
	newer.start(t)
	if err := older.post("/channel/create?topic=before&channel=c"); err != nil {
		t.Fatal(err)
	}
	before := filepath.Join(t.TempDir(), "before.snap")
	older.lookupctl(t, "snapshot", "save", before)
	newer.lookupctl(t, "snapshot", "restore", before, "--force")
	if channels, err := newer.channels("before"); err != nil || len(channels) != 1 {
		t.Errorf("restored channels %v, %v", channels, err)
	}
	eventually(t, patience, func() error { return (&cluster{replicas: []*replica{newer}}).hasFormat(newestFormat) })
	if err := newer.post("/channel/create?topic=since&channel=c"); err != nil {
		t.Fatal(err)
	}
	since := filepath.Join(t.TempDir(), "since.snap")
	newer.lookupctl(t, "snapshot", "save", since)
	if out, err := older.tryLookupctl(t, "snapshot", "restore", since, "--force"); err == nil ||
		!strings.Contains(err.Error(), "newer version") {
		t.Errorf("%s takes a file of a newer format: %v %s", firstRelease, err, out)
	}
	older.lookupctl(t, "import", "--from", newer.http)
	if channels, err := older.channels("since"); err != nil || len(channels) != 1 {
		t.Errorf("imported channels %v, %v", channels, err)
	}
}

// TestUpgradeBackAfterKill starts earlier releases on a data path of this version, after kill -9 and
// after a clean stop. Each must continue in a later term, also 0.2.0, which does not read the votes file.
func TestUpgradeBackAfterKill(t *testing.T) {
	t.Parallel()
	forReleases(t, mixableReleases, rollBackAfterKill)
}

func rollBackAfterKill(t *testing.T, tag string) {
	r := newReplica(t, "r1", defaultTimes...)
	older := release(t, tag)
	var term uint64
	creates := func(topic string) {
		t.Helper()
		r.start(t)
		if err := r.post("/topic/create?topic=" + topic); err != nil {
			t.Fatal(err)
		}
		now := r.term(t)
		if now <= term {
			t.Errorf("term %d follows term %d", now, term)
		}
		term = now
	}
	r.bin = older
	creates("old")
	r.stop(t, syscall.SIGTERM)
	r.bin = programs.raftlookupd
	creates("new")
	r.Kill()
	r.bin = older
	creates("killed")
	r.Kill()
	r.bin = programs.raftlookupd
	creates("newer")
	r.stop(t, syscall.SIGTERM)
	r.bin = older
	creates("back")
	if err := hasAll(r.lookupd, []string{"old", "new", "killed", "newer", "back"}); err != nil {
		t.Error(err)
	}
}

// TestUpgradeBackBeforeForming starts earlier releases on the data path of a replica that was never
// part of a cluster. Each must form one there.
func TestUpgradeBackBeforeForming(t *testing.T) {
	t.Parallel()
	forReleases(t, mixableReleases, rollBackBeforeForming)
}

func rollBackBeforeForming(t *testing.T, tag string) {
	r := newReplica(t, "r1", defaultTimes...)
	alone := r.args
	r.args = append(slices.Clone(alone), "-bootstrap-expect", "2")
	r.launch(t)
	eventually(t, patience, func() error { return r.says("1 of 2 seen") })
	r.stop(t, syscall.SIGTERM)
	r.bin, r.args = release(t, tag), alone
	r.start(t)
}
