package ctl

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestSaveWithRetention(t *testing.T) {
	const (
		oldest = "registry-20230101T000000Z.snap"
		older  = "registry-20240101T000000Z.snap"
		saved  = "registry-20240229T120000Z.snap"
		future = "registry-20990101T000000Z.snap"
		// Unrelated files in the directory must be left alone.
		foreign = "registry-20200101T000000.5Z.snap registry-20200101T000000Z.snap.gz"
	)
	healthy := saves(t, ok(string(snapshotBytes(t, "body"))))
	failing := saves(t, reply(503, `{"message":"NOT_READY"}`))
	for _, c := range []struct {
		name     string
		replica  *fake
		keep     string
		before   string
		after    string
		exitCode int
	}{
		{"first backup", healthy, "2", "", saved, 0},
		{"below the limit", healthy, "3", oldest + " " + older, oldest + " " + older + " " + saved, 0},
		{"oldest is deleted", healthy, "2", oldest + " " + older, older + " " + saved, 0},
		{"other files stay", healthy, "1", foreign + " " + older, foreign + " " + saved, 0},
		{"clock was set back", healthy, "1", future, saved, 0},
		{"failed save deletes nothing", failing, "1", oldest + " " + older, oldest + " " + older, 1},
		{"zero", healthy, "0", older, older, 2},
		{"negative", healthy, "-1", older, older, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			for name := range strings.FieldsSeq(c.before) {
				if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			r := lookupctl(t, c.replica, "snapshot", "save", "--keep="+c.keep, dir)
			if got := files(t, dir); got != c.after || r.code != c.exitCode {
				t.Errorf("exit code %d and files %q, want %d and %q", r.code, got, c.exitCode, c.after)
			}
		})
	}
}

func TestTwoBackupsInOneSecond(t *testing.T) {
	replica := saves(t, ok(string(snapshotBytes(t, "body"))))
	dir := t.TempDir()
	first := filepath.Join(dir, "registry-20240229T120000Z.snap")
	if err := os.WriteFile(first, []byte("first"), 0o600); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	r := &run{settings: func(s *settings) {
		stopped := s.clock()
		s.clock = func() time.Time { return stopped.Add(time.Since(began)) }
	}}
	r.do(t, "--addr", replica.URL, "snapshot", "save", "--keep=2", dir)
	if got := files(t, dir); r.code != 0 || len(strings.Fields(got)) != 2 {
		t.Errorf("exit code %d and files %q: %s", r.code, got, r.stderr.String())
	}
	if text, err := os.ReadFile(first); string(text) != "first" {
		t.Errorf("the first backup now holds %q (%v)", text, err)
	}
}

func TestRetentionNeedsADirectory(t *testing.T) {
	replica := saves(t, ok(string(snapshotBytes(t, "body"))))
	for _, path := range []string{"-", snapshotFile(t), filepath.Join(t.TempDir(), "missing")} {
		r := lookupctl(t, replica, "snapshot", "save", "--keep=1", path)
		if r.code != 1 || !strings.Contains(r.stderr.String(), "--keep requires") {
			t.Errorf("%s: exit code %d, %s", path, r.code, r.stderr.String())
		}
	}
}

// e2e/manual runs the backup timer on a volume that is really full.
func TestMakingRoom(t *testing.T) {
	const block = 4096
	for _, c := range []struct {
		name string
		// before and after have one letter per backup, oldest first: g is good, d damaged, and - deleted.
		before, after string
		keep          int
		size, free    int64
		fits          bool
	}{
		{"the oldest makes room", "gggg", "-ggg", 168, block, 0, true},
		{"the registry has grown", "gggg", "--gg", 168, block + 1, 0, true},
		{"a lower --keep", "gggg", "---g", 2, block, 0, true},
		{"--keep 1", "gg", "-g", 1, block, 0, true},
		{"only the last good one", "g", "g", 1, block, 0, false},
		{"the newest are damaged", "ggdd", "-g--", 2, block, 0, true},
		{"deleting is futile", "ggg", "ggg", 168, 3 * block, 0, false},
		{"free space helps", "ggg", "--g", 168, 3 * block, block, true},
	} {
		dir := t.TempDir()
		path := func(i int) string { return filepath.Join(dir, fmt.Sprintf("registry-2024010%dT000000Z.snap", i+1)) }
		for i, kind := range c.before {
			content := snapshotBytes(t, "body")
			if kind == 'd' {
				content = content[:len(content)-1]
			}
			if err := os.WriteFile(path(i), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var stderr strings.Builder
		err := newProgram(nil, nil, io.Discard, &stderr).makeRoom(dir, c.keep, c.size, c.free)
		after := []byte(c.before)
		for i := range after {
			if _, err := os.Stat(path(i)); err != nil {
				after[i] = '-'
			}
		}
		if string(after) != c.after || (err == nil) != c.fits {
			t.Errorf("%s: left %s, want %s; error %v", c.name, after, c.after, err)
		}
		if strings.Contains(stderr.String(), "keeps only") != (c.fits && c.keep == 168) {
			t.Errorf("%s: %s", c.name, &stderr)
		}
	}
}

func TestRetentionRemovesTheLeftoversOfKilledSaves(t *testing.T) {
	const killed, running = ".registry-20240101T000000Z.snap.123", ".registry-20240229T115900Z.snap.456"
	dir := t.TempDir()
	long := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	if err := errors.Join(os.WriteFile(dir+"/"+killed, nil, 0o600), os.Chtimes(dir+"/"+killed, long, long),
		os.WriteFile(dir+"/"+running, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	lookupctl(t, saves(t, ok(string(snapshotBytes(t, "body")))), "snapshot", "save", "--keep=1", dir)
	if got := files(t, dir); got != running+" registry-20240229T120000Z.snap" {
		t.Errorf("the directory has %s", got)
	}
}
