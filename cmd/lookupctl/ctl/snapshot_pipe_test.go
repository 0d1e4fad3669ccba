//go:build unix

package ctl

import (
	"bytes"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func namedPipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := unix.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRestoreFromAPipe(t *testing.T) {
	whole := snapshotBytes(t, strings.Repeat("0123456789", 20<<10))
	pipe := namedPipe(t)
	go func() { _ = os.WriteFile(pipe, whole, 0o600) }()
	unavailable := serve(t, routes{"POST " + restoreTopicsPath: func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.CopyN(io.Discard, r.Body, 10)
		reply(503, `{"message":"NO_LEADER"}`)(w, r)
	}})
	healthy := serve(t, routes{"POST " + restoreTopicsPath: func(w http.ResponseWriter, r *http.Request) {
		if got, err := io.ReadAll(r.Body); !bytes.Equal(got, whole) {
			t.Errorf("received %d bytes of %d: %v", len(got), len(whole), err)
		}
		_, _ = io.WriteString(w, restoredJSON)
	}})
	for _, path := range []string{"-", pipe} {
		r := &run{stdin: bytes.NewReader(whole)}
		if r.do(t, "--addr", unavailable.URL+","+healthy.URL, "snapshot", "restore", path); r.code != 0 {
			t.Fatalf("%s: exit code %d, %s", path, r.code, r.stderr.String())
		}
	}
	r := (&run{stdin: bytes.NewReader(whole[:1000])}).do(t, "--addr", healthy.URL, "snapshot", "restore", "-")
	if uploads := len(healthy.asked("POST")); r.code != 1 || uploads != 2 {
		t.Errorf("a truncated snapshot: exit code %d after %d uploads, %s", r.code, uploads, r.stderr.String())
	}
}

func TestSaveToAPipe(t *testing.T) {
	whole := snapshotBytes(t, "body")
	replica := saves(t, ok(string(whole)))
	for _, force := range []string{"--force=true", "--force=false"} {
		pipe := namedPipe(t)
		// The snapshot fits into the pipe's buffer, so it can be read afterwards.
		reader, err := os.OpenFile(pipe, os.O_RDONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = reader.Close() })
		if r := lookupctl(t, replica, "snapshot", "save", force, pipe); r.code != 0 {
			t.Fatalf("%s: exit code %d, %s", force, r.code, r.stderr.String())
		}
		if got, err := io.ReadAll(reader); !bytes.Equal(got, whole) {
			t.Errorf("%s: read %d bytes of %d: %v", force, len(got), len(whole), err)
		}
		if info, err := os.Lstat(pipe); err != nil || info.Mode().Type() != fs.ModeNamedPipe {
			t.Errorf("%s: the pipe was replaced: %v", force, err)
		}
	}
}

// The summary must not end up in the snapshot if FILE is a name such as /dev/stdout.
func TestSaveToStandardOutputByName(t *testing.T) {
	whole := snapshotBytes(t, "body")
	stdout, err := os.Create(filepath.Join(t.TempDir(), "stdout"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stdout.Close() }()
	args := []string{"--addr", saves(t, ok(string(whole))).URL, "snapshot", "save", stdout.Name()}
	code := Run(t.Context(), args, nil, nil, stdout, io.Discard)
	args[len(args)-1] = snapshotFile(t)
	if Run(t.Context(), args, nil, nil, stdout, io.Discard) == 0 {
		t.Error("another file was taken for standard output")
	}
	if got, err := os.ReadFile(stdout.Name()); code != 0 || !bytes.Equal(got, whole) {
		t.Errorf("exit code %d, output %q, %v", code, got, err)
	}
}

func TestSaveToADirectory(t *testing.T) {
	dir := t.TempDir()
	(&run{names: []string{dir, "DIR"}}).do(t, "--addr", dead(t), "snapshot", "save", "--force", dir).
		want(t, 1, "", "lookupctl: DIR is a directory; name a file in it, or use --keep\n")
}
