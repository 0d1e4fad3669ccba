package ctl

import (
	"bytes"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

// saves serves a snapshot.
func saves(t *testing.T, h http.HandlerFunc) *fake {
	t.Helper()
	return serve(t, routes{"GET /cluster/snapshot": h, "POST /cluster/snapshot/saved": ok("")})
}

// files returns the names in a directory.
func files(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return strings.Join(names, " ")
}

func TestSaveAndInspect(t *testing.T) {
	whole := snapshotBytes(t, strings.Repeat("0123456789", 20<<10))
	a := saves(t, ok(string(whole)))
	dir := t.TempDir()
	path := filepath.Join(dir, "x.snap")
	r := &run{names: []string{path, "FILE"}}
	r.do(t, "--addr", a.URL, "snapshot", "save", path).
		want(t, 0, "saved FILE: 200.2 KiB, 1 topic, 2 channels\nindex 42, fingerprint f1, cluster c1\n", "")
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, whole) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	if got := files(t, dir); got != "x.snap" {
		t.Errorf("the directory has %s", got)
	}
	size := strconv.Itoa(len(whole))
	r = &run{names: []string{path, "FILE", size, "SIZE"}}
	r.do(t, "--addr", a.URL, "-o", "json", "snapshot", "save", "--force", path).
		want(t, 0, `{"file":"FILE","bytes":SIZE,"snapshot":`+headerJSON+"}\n", "")
	r = &run{names: []string{path, "FILE", size, "SIZE"}}
	r.do(t, "-o", "json", "snapshot", "inspect", path).want(t, 0,
		`{"file":"FILE","bytes":SIZE,"snapshot":`+headerJSON+"}\n", "")
	(&run{stdin: bytes.NewReader(whole)}).do(t, "snapshot", "inspect", "-").want(t, 0,
		`File         -, 200.2 KiB, verified
Format       1
Cluster      c1
Index        42
Fingerprint  f1
Taken        2024-02-28T10:30:00Z, 1d01h ago, by r1 (version 0.1.0)
Contents     1 topic, 2 channels, 3 producers from 4 sessions
`, "")
	(&run{}).do(t, "--addr", a.URL, "snapshot", "save", "-").want(t, 0, string(whole), "saved 200.2 KiB at index 42\n")
}

func TestSaveErrors(t *testing.T) {
	whole := string(snapshotBytes(t, "body"))
	const bad = "lookupctl: save snapshot: the downloaded file is not a valid snapshot: "
	const again = "; try again, or choose another replica with --addr\n"
	for name, c := range map[string]struct {
		h    http.HandlerFunc
		want string
	}{
		"damaged": {ok(whole[:len(whole)-1] + "x"),
			bad + "the file is damaged (use another copy): checksum mismatch" + again},
		"short": {ok(whole[:len(whole)-1]), bad + "the file is damaged (use another copy): it is truncated" + again},
		"long": {ok(whole + "x"),
			bad + "the file is damaged (use another copy): unexpected data after the checksum" + again},
		"garbage": {ok("<html>\n"),
			bad + "the file is not a raftlookupd snapshot" + again},
		"newer": {ok("raftlookupd-snapshot 2\n"),
			bad + "the file was written by a newer version of raftlookupd (upgrade to read it): it uses format 2, " +
				"and this version supports up to 1\n"},
		"cut": {cutAfter(whole, 100),
			"lookupctl: save snapshot: no response: http://a: connection closed before the response was complete" +
				nobody + "\n"},
		"refused": {reply(503, `{"message":"NO_LEADER"}`),
			"lookupctl: save snapshot: http://a returned NO_LEADER: the cluster has no leader; check the replicas " +
				"with 'lookupctl members'\n"},
		"too slow": {stallAfter(whole, 100),
			"lookupctl: save snapshot: no response: http://a: no progress for 500ms" + nobody + "\n"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				dir := t.TempDir()
				lookupctl(t, saves(t, c.h), "--timeout", "500ms", "snapshot", "save", dir+"/x.snap").want(t,
					1, "", c.want)
				if got := files(t, dir); got != "" {
					t.Errorf("the directory has %s", got)
				}
				trees.AddBystanders(t, dir, "x.snap", ".x.snap.1")
				lookupctl(t, saves(t, c.h), "--timeout", "500ms", "snapshot", "save", "--force", dir+"/x.snap")
			})
		})
	}
}

// After a lost connection, save must not append the snapshot of another replica.
func TestSaveDoesNotMixReplicas(t *testing.T) {
	whole, dir := string(snapshotBytes(t, "body")), t.TempDir()
	a, b := saves(t, cutAfter(whole, len(whole)-5)), saves(t, ok(whole))
	r := (&run{}).do(t, "--addr", a.URL, "--addr", b.URL, "snapshot", "save", dir+"/x.snap")
	if got := files(t, dir); r.code != 1 || got != "" || len(b.asked("GET")) != 0 {
		t.Errorf("exit code %d, files %q, %d requests to replica b", r.code, got, len(b.asked("GET")))
	}
	a.set("GET /cluster/snapshot", reply(503, `{"message":"NOT_READY"}`))
	if r := (&run{}).do(t, "--addr", a.URL, "--addr", b.URL, "snapshot", "save", dir+"/x.snap"); r.code != 0 {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
}

func TestSaveDoesNotOverwrite(t *testing.T) {
	a := saves(t, ok(string(snapshotBytes(t, "body"))))
	path := filepath.Join(t.TempDir(), "x.snap")
	if err := os.WriteFile(path, []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := &run{names: []string{path, "FILE"}}
	r.do(t, "--addr", a.URL, "snapshot", "save", path).want(t, 1, "",
		"lookupctl: FILE already exists; choose another file or overwrite it with --force\n")
	if n := len(a.asked("GET")); n != 0 {
		t.Errorf("%d calls", n)
	}
	// A file that appears during the transfer is not overwritten either.
	other := path + "2"
	a.set("GET /cluster/snapshot", func(w http.ResponseWriter, _ *http.Request) {
		_ = os.WriteFile(other, []byte("precious"), 0o600)
		_, _ = w.Write(snapshotBytes(t, "body"))
	})
	(&run{}).do(t, "--addr", a.URL, "snapshot", "save", other)
	for _, f := range []string{path, other} {
		if got, err := os.ReadFile(f); string(got) != "precious" {
			t.Errorf("%s: %q, %v", f, got, err)
		}
	}
	if got := files(t, filepath.Dir(path)); got != "x.snap x.snap2" {
		t.Errorf("the directory has %s", got)
	}
	r = &run{names: []string{path, "FILE"}}
	r.do(t, "--addr", a.URL, "snapshot", "save", "/nowhere/x.snap")
	if r.code != 1 || !strings.HasSuffix(r.stderr.String(), "no such file or directory\n") {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
	var stderr bytes.Buffer
	if code := Run(t.Context(), []string{"--addr", a.URL, "snapshot", "save", "-"}, nil, nil,
		brokenPipe{}, &stderr); code != 1 ||
		stderr.String() != "lookupctl: save snapshot: file already closed\n" {
		t.Errorf("exit code %d, %s", code, stderr.String())
	}
}

func TestSaveOverwritesThroughALink(t *testing.T) {
	a := saves(t, ok(string(snapshotBytes(t, "body"))))
	target, link := filepath.Join(t.TempDir(), "x.snap"), filepath.Join(t.TempDir(), "latest.snap")
	err := errors.Join(os.WriteFile(target, nil, 0o600), os.Chmod(target, 0o640), os.Symlink(target, link))
	if err != nil {
		t.Fatal(err)
	}
	trees.Unchanged(t, filepath.Dir(target), "a save without --force", func() {
		if err := os.Symlink(target+"2", link+"2"); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{target, link, link + "2"} {
			lookupctl(t, a, "snapshot", "save", path)
		}
	})
	if r := lookupctl(t, a, "snapshot", "save", "--force", link); r.code != 0 {
		t.Fatal(r.stderr.String())
	}
	if info, err := os.Stat(target); err != nil || info.Size() == 0 || info.Mode().Perm() != 0o640 {
		t.Errorf("target of the link: %+v, %v", info, err)
	}
	if _, err := os.Readlink(link); err != nil {
		t.Errorf("the link was replaced: %v", err)
	}
}

func TestOnlyAStoredSnapshotIsRecorded(t *testing.T) {
	const route = "POST /cluster/snapshot/saved"
	a := saves(t, ok(string(snapshotBytes(t, "body"))))
	a.set(route, ok(`{"message":"RECORDED"}`))
	Run(t.Context(), []string{"--addr", a.URL, "snapshot", "save", "-"}, nil, nil, brokenPipe{}, new(bytes.Buffer))
	if calls := a.asked("POST"); len(calls) != 0 {
		t.Errorf("after a failed save: %q", calls)
	}
	for i, args := range [][]string{{"-"}, {t.TempDir() + "/x.snap"}, {"--keep=1", t.TempDir()}} {
		if r := lookupctl(t, a, append([]string{"snapshot", "save"}, args...)...); len(a.asked("POST")) != i+1 {
			t.Errorf("%q was not recorded: %s", args, r.stderr.String())
		}
	}
	for _, h := range []http.HandlerFunc{reply(500, `{"message":"INTERNAL_ERROR"}`), http.NotFound} {
		a.set(route, h)
		r := lookupctl(t, a, "snapshot", "save", "-")
		if r.code != 0 || !strings.Contains(r.stderr.String(), "warning") {
			t.Errorf("exit code %d, %s", r.code, r.stderr.String())
		}
	}
}

func TestSaveWithoutAQuorumUsesTheNewestReplica(t *testing.T) {
	replica := func(applied uint64) *fake {
		age := time.Duration(applied) * 10 * time.Second
		return saves(t, ok(snapshotWith(t,
			snapfile.Header{Index: applied, Unconfirmed: true, CurrentAt: testTime.Add(-age)})))
	}
	older, newest, last := replica(5), replica(9), replica(7)
	r := (&run{}).do(t, "--addr", older.URL+","+newest.URL+","+last.URL, "snapshot", "save", t.TempDir()+"/backup")
	if !slices.Contains(newest.asked("GET"), client.SnapshotPath) || !strings.Contains(r.stderr.String(), "1m30s ago") {
		t.Errorf("exit code %d, and the newest replica got %q\n%s", r.code, newest.asked("GET"), &r.stderr)
	}
}
