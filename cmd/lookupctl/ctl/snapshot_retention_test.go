package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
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

func TestRetentionNeedsADirectory(t *testing.T) {
	replica := saves(t, ok(string(snapshotBytes(t, "body"))))
	for _, path := range []string{"-", snapshotFile(t), filepath.Join(t.TempDir(), "missing")} {
		r := lookupctl(t, replica, "snapshot", "save", "--keep=1", path)
		if r.code != 1 || !strings.Contains(r.stderr.String(), "--keep requires") {
			t.Errorf("%s: exit code %d, %s", path, r.code, r.stderr.String())
		}
	}
}
