package ctl

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

func TestRestore(t *testing.T) {
	var body strings.Builder
	if _, err := fsm.New().State().WriteTo(&body); err != nil {
		t.Fatal(err)
	}
	want := snapshotBytes(t, body.String())
	path := writeFile(t, string(want))
	var got []byte
	takes := func(w http.ResponseWriter, r *http.Request) {
		got, _ = io.ReadAll(r.Body)
		if r.ContentLength != int64(len(want)) {
			t.Errorf("length %d", r.ContentLength)
		}
		_, _ = io.WriteString(w, restoredJSON)
	}
	a := serve(t, routes{"POST /cluster/restore": takes, "GET /topics": ok(`{"topics":[]}`), "GET /debug": ok(`{}`)})
	r := &run{names: []string{path, "FILE"}}
	r.do(t, "--addr", dead(t), "--addr", a.URL, "snapshot", "restore", "--prune", path).want(t, 0,
		`restored FILE, taken 2024-02-28T10:30:00Z by r1; the registry is at index 77
          CREATED  REMOVED  KEPT
topics    1        3        5
channels  2        4        6
kept: not in the file, but held by live nsqds
`, "")
	if !bytes.Equal(got, want) {
		t.Errorf("sent %d bytes of %d", len(got), len(want))
	}
	lookupctl(t, a, "-o", "json", "snapshot", "restore", "--prune", "--force", path).
		want(t, 0,
			`{"topics_created":1,"channels_created":2,"topics_removed":3,"channels_removed":4,"topics_kept":5,`+
				`"channels_kept":6,"index":77}`+"\n", "")
	if calls := a.asked("POST"); strings.Join(calls, " ") != "/cluster/restore /cluster/restore?force=true" {
		t.Errorf("posted %q", calls)
	}
	// If a replica rejects the upload partway, the next replica receives the whole file.
	got = nil
	b := serve(t, routes{"POST /cluster/restore": func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.CopyN(io.Discard, r.Body, 10)
		reply(503, `{"message":"NO_LEADER"}`)(w, r)
	}})
	if r := (&run{}).do(t, "--addr", b.URL+","+a.URL, "snapshot", "restore", "--prune", path); r.code != 0 ||
		!bytes.Equal(got, want) {
		t.Errorf("exit code %d, %s; sent %d bytes of %d", r.code, r.stderr.String(), len(got), len(want))
	}
}

func TestRestoreDryRun(t *testing.T) {
	path := snapshotFile(t)
	a := serve(t, routes{"POST /cluster/restore": ok(restoredJSON)})
	// A proxy may not forward the preview route. The file must not be restored instead.
	if r := lookupctl(t, a, "snapshot", "restore", "--prune", "--dry-run", path); r.code != 1 {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
	a.set("POST /cluster/restore/preview", ok(`{"message":"PREVIEWED","topics_removed":1,"channels_removed":1,`+
		`"dry_run":true,"removed":[{"topic":"t","channel":"c"},{"topic":"t"}],`+
		`"over_limits":["4 topics exceed -max-topics 3"]}`))
	r := &run{names: []string{path, "FILE"}}
	r.do(t, "--addr", a.URL, "snapshot", "restore", "--prune", "--dry-run", path).want(t, 0, `- channel c of topic t
- topic t
dry run of FILE, taken 2024-02-28T10:30:00Z by r1; nothing was changed
          CREATED  REMOVED  KEPT
topics    0        1        0
channels  0        1        0
`, "lookupctl: warning: 4 topics exceed -max-topics 3; "+
		"new ones are rejected until you raise the limit or delete some\n")
	if calls := strings.Join(a.asked("POST"), " "); calls != "/cluster/restore/preview /cluster/restore/preview" {
		t.Errorf("posted %s", calls)
	}
}

func TestRestoreErrors(t *testing.T) {
	path := snapshotFile(t)
	a := serve(t, routes{
		"POST /cluster/restore": reply(409,
			`{"message":"FOREIGN_SNAPSHOT","reason":"it is of cluster c1: force it if you mean it"}`),
	})
	lookupctl(t, a, "snapshot", "restore", "--prune", path).want(t, 1, "",
		"lookupctl: restore snapshot: http://a returned FOREIGN_SNAPSHOT: it is of cluster c1: force it if you mean "+
			"it\n")
	a.set("POST /cluster/restore", ok("{}"))
	lookupctl(t, a, "snapshot", "restore", "--prune", path).want(t, 1, "",
		"lookupctl: restore snapshot: http://a returned \"{}\" for /cluster/restore; check that this is a "+
			"raftlookupd HTTP address\n")
	// A damaged file is never uploaded.
	whole, err := os.ReadFile(path)
	if err == nil {
		whole[len(whole)-1] ^= 1
		err = os.WriteFile(path, whole, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	calls := len(a.asked("POST"))
	r := &run{names: []string{path, "FILE"}}
	r.do(t, "--addr", a.URL, "snapshot", "restore", "--prune", path).want(t, 1, "",
		"lookupctl: read snapshot FILE: "+snapfile.ErrDamaged.Error()+": checksum mismatch\n")
	if n := len(a.asked("POST")); n != calls {
		t.Error("a damaged snapshot was uploaded")
	}
}

func TestRestoreDeletesOnlyWithPrune(t *testing.T) {
	path, empty := snapshotFile(t), filepath.Join(t.TempDir(), "empty.snap")
	if err := os.WriteFile(empty, []byte(snapshotWith(t, snapfile.Header{})), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		flags, file, posted string
		code                int
	}{
		{"", path, "/cluster/restore/topics?dry_run=false&topic=%2A", 0},
		{"--force", path, "/cluster/restore/topics?dry_run=false&force=true&topic=%2A", 0},
		{"--dry-run", path, "/cluster/restore/topics?dry_run=true&topic=%2A", 0},
		{"", empty, "", 0},
		{"--prune", empty, "/cluster/restore", 0},
		{"--prune --topic t", path, "", exitUsage},
		{"--prune=false --prune", path, "", exitUsage},
	} {
		nsqd := nsqdWith(t, `{"topic_name":"t"}`)
		a := replicaOf(t, nsqd.host(), lacksAll)
		done := ok(`{"message":"RESTORED","channels":[{"topic":"t","channel":"a"}]}`)
		a.set("POST "+restorePath, done)
		a.set("POST "+restoreTopicsPath, done)
		r := lookupctl(t, a, append([]string{"snapshot", "restore", c.file}, strings.Fields(c.flags)...)...)
		// A whole backup may hold channels that nobody reads any more, so the nsqd must not get them.
		if posted := strings.Join(a.asked("POST"), " "); r.code != c.code || posted != c.posted ||
			len(nsqd.asked("POST")) > 0 {
			t.Errorf("%+v: exit code %d, posted %q and %q: %s", c, r.code, posted, nsqd.asked("POST"), &r.stderr)
		}
	}
}

func TestRestoreDryRunNamesTheChannelsForNsqds(t *testing.T) {
	a := serve(t, routes{"POST /cluster/restore/topics": ok(
		`{"message":"PREVIEWED","dry_run":true,"channels_created":1,"shared":[{"topic":"t","channel":"a"}]}`)})
	for flag, says := range map[string]bool{"--force": true, "--skip-nsqds": false} {
		r := &run{stdin: strings.NewReader(snapshotWithDrains(t))}
		r.do(t, "--addr", a.URL, "snapshot", "restore", "--dry-run", flag, "-")
		if r.code != 0 || strings.Contains(r.stderr.String(), "if a live nsqd still has them: t/a\n") != says {
			t.Errorf("%s: exit code %d\n%s", flag, r.code, &r.stderr)
		}
	}
}

func TestWholeRestoreCreatesWhatTheResponseNames(t *testing.T) {
	for _, c := range []struct{ field, flags, created, says string }{
		{"declared", "", "a", "declared for every nsqd of their topics: t/a\n"},
		{"declared", "--force", "a", "delete it again after the restore"},
		{"declared", "--dry-run", "", "t/a\n"},
		{"shared", "", "", "channel a of topic t is missing on "}, // No live nsqd has it.
	} {
		nsqd := nsqdWith(t, `{"topic_name":"t","channels":[{"channel_name":"b"}]}`)
		a := replicaOf(t, nsqd.host(), `{"topic":"t","missing":["a"]}`)
		a.set("POST "+restoreTopicsPath, ok(`{"message":"RESTORED","`+c.field+`":[{"topic":"t","channel":"a"}]}`))
		r := lookupctl(t, a, append([]string{"snapshot", "restore", snapshotFile(t)}, strings.Fields(c.flags)...)...)
		if r.code != 0 || steps(nsqd) != c.created || !strings.Contains(r.stderr.String(), c.says) {
			t.Errorf("%+v: exit code %d, created %q\n%s", c, r.code, steps(nsqd), &r.stderr)
		}
	}
}
