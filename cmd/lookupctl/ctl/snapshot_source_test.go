package ctl

import (
	"bytes"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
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
	unmarked := snapshotWith(t, snapfile.Header{Index: 1})
	marked := snapshotWith(t, snapfile.Header{Index: 1, Unconfirmed: true})
	current := snapshotWith(t, snapfile.Header{Index: 2, CurrentAt: time.Now()})
	denied := reply(403, `{"message":"FORBIDDEN"}`)
	for name, stale := range map[string]routes{
		"0.5.0":               {"GET /cluster/snapshot": ok(unmarked), "GET /channels": reply(503, `{}`)},
		"0.5.0 without reads": {"GET /cluster/snapshot": ok(unmarked), "GET /channels": denied},
		"without reads":       {"GET /cluster/snapshot": ok(marked), "GET /channels": denied},
	} {
		a, b := serve(t, stale), serve(t, routes{"GET /cluster/snapshot": ok(current), "GET /channels": denied})
		r := lookupctl(t, a, "snapshot", "save", "-")
		if r.code != 0 || !strings.Contains(r.stderr.String(), "does not count") || len(a.asked("POST")) != 0 {
			t.Errorf("%s, alone: exit code %d, %s", name, r.code, r.stderr.String())
		}
		b.set("POST /cluster/snapshot/saved", ok(""))
		r = (&run{}).do(t, "--addr", a.URL, "--addr", b.URL, "snapshot", "save", "-")
		if r.stdout.String() != current || len(b.asked("POST")) != 1 || strings.Contains(r.stderr.String(), "overdue") {
			t.Errorf("%s, with a current replica: %s", name, r.stderr.String())
		}
	}
}

func TestSaveWithoutTheReadPermission(t *testing.T) {
	unmarked := snapshotWith(t, snapfile.Header{Index: 1, Version: "0.5.0"})
	undated := snapshotWith(t, snapfile.Header{Index: 1, Version: "0.6.0"})
	current := snapshotWith(t, snapfile.Header{Index: 1, CurrentAt: time.Now()})
	marked := snapshotWith(t, snapfile.Header{Index: 1, Unconfirmed: true})
	caughtUp := func(age time.Duration) string {
		return "ready: yes\ncluster: c1\nleader: r1\ncaught up with the leader: " + age.String() + " ago\n"
	}
	cutOff := func() http.HandlerFunc {
		at := time.Now().Add(-time.Millisecond)
		return func(w http.ResponseWriter, r *http.Request) { ok(caughtUp(time.Since(at)))(w, r) }
	}
	inBubble(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			snapshot string
			ready    http.HandlerFunc
			backups  int
		}{
			"the leader of 0.5.0":    {unmarked, ok(caughtUp(0)), 1},
			"a follower of 0.5.0":    {unmarked, ok(caughtUp(80 * time.Millisecond)), 1},
			"0.5.0, just cut off":    {unmarked, cutOff(), 0},
			"0.5.0, not ready":       {unmarked, reply(503, "ready: no\n"), 0},
			"0.6.0, only ready":      {undated, ok(caughtUp(0)), 0},
			"confirmed":              {current, reply(503, "ready: no\n"), 1},
			"ready, but unconfirmed": {marked, ok(caughtUp(0)), 0},
		} {
			a := serve(t, routes{
				"GET /channels":              reply(403, `{"message":"FORBIDDEN"}`),
				"GET /readyz?verbose":        c.ready,
				"GET " + client.SnapshotPath: ok(c.snapshot),
			})
			r := lookupctl(t, a, "snapshot", "save", "-")
			downloads := strings.Count(strings.Join(a.asked("GET"), " "), client.SnapshotPath)
			if r.stdout.String() != c.snapshot || downloads != 1 || len(a.asked("POST")) != c.backups {
				t.Errorf("%s: %d downloads, reported %q: %s", name, downloads, a.asked("POST"), r.stderr.String())
			}
		}
	})
}

func TestStaleSnapshotsSpareTheLastConfirmedOne(t *testing.T) {
	dir, stale := t.TempDir(), snapshotWith(t, snapfile.Header{Unconfirmed: true})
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
		r := lookupctl(t, a, "snapshot", "restore", "--dry-run", file)
		if r.code != 0 || strings.Contains(r.stderr.String(), "may be stale") != unconfirmed {
			t.Errorf("unconfirmed %v: exit code %d, %s", unconfirmed, r.code, r.stderr.String())
		}
	}
}
