package ctl

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

func snapshotWith(t *testing.T, h snapfile.Header) string {
	t.Helper()
	var file bytes.Buffer
	w, err := snapfile.NewWriter(&file, h)
	if err != nil || w.Close() != nil {
		t.Fatal("cannot write a snapshot: ", err)
	}
	return file.String()
}

func TestSavePrefersAConfirmedReplica(t *testing.T) {
	stale := snapshotWith(t, snapfile.Header{Index: 1, Unconfirmed: true})
	current := snapshotWith(t, snapfile.Header{Index: 2, CurrentAt: time.Now()})
	a, b := saves(t, ok(stale)), saves(t, ok(current))
	r := lookupctl(t, a, "snapshot", "save", "-")
	if r.code != 0 || !strings.Contains(r.stderr.String(), "does not count") || len(a.asked("POST")) != 0 {
		t.Errorf("alone: exit code %d, %s", r.code, r.stderr.String())
	}
	r = (&run{}).do(t, "--addr", a.URL, "--addr", b.URL, "snapshot", "save", "-")
	if r.stdout.String() != current || len(b.asked("POST")) != 1 || strings.Contains(r.stderr.String(), "overdue") {
		t.Errorf("with a current replica: %s", r.stderr.String())
	}
}

func TestStaleSnapshotsSpareTheLastConfirmedOne(t *testing.T) {
	dir, stale := t.TempDir(), snapshotWith(t, snapfile.Header{ClusterID: "c1", Unconfirmed: true})
	const good, bad = "registry-19990101T000000Z.snap", "registry-19990102T000000Z.snap"
	if err := errors.Join(os.WriteFile(filepath.Join(dir, good), snapshotBytes(t, "body"), 0o600),
		os.WriteFile(filepath.Join(dir, bad), []byte(stale), 0o600)); err != nil {
		t.Fatal(err)
	}
	lookupctl(t, saves(t, ok(stale)), "snapshot", "save", "--keep=2", dir)
	if got := files(t, dir); !strings.Contains(got, good) || strings.Contains(got, bad) {
		t.Errorf("the directory has %s", got)
	}
}

func TestRestoreWarnsOfAnUnconfirmedSnapshot(t *testing.T) {
	a := serve(t, routes{"POST " + previewPath: ok(`{"message":"PREVIEWED"}`)})
	for _, unconfirmed := range []bool{true, false} {
		file := filepath.Join(t.TempDir(), "registry.snap")
		content := snapshotWith(t, snapfile.Header{Unconfirmed: unconfirmed})
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		r := lookupctl(t, a, "snapshot", "restore", "--prune", "--dry-run", file)
		if r.code != 0 || strings.Contains(r.stderr.String(), "may be stale") != unconfirmed {
			t.Errorf("unconfirmed %v: exit code %d, %s", unconfirmed, r.code, r.stderr.String())
		}
	}
}
