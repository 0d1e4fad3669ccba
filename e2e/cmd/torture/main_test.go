package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// result writes a result directory that violates an invariant if noise is not empty.
func result(t *testing.T, dir, noise string) {
	t.Helper()
	w, err := history.Create(dir)
	if err != nil {
		t.Fatal(err)
	}
	w.Add(history.Operation{Action: history.CreateTopic, Topic: "t", Start: 1, End: 2, Status: 200})
	if noise != "" {
		w.Add(history.Noise{Line: noise})
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestCheck(t *testing.T) {
	good, all, broken := t.TempDir(), t.TempDir(), t.TempDir()
	result(t, good, "")
	result(t, filepath.Join(all, "copy"), "")
	result(t, filepath.Join(broken, "absence"), "panic: x")
	result(t, filepath.Join(broken, "copy"), "")
	for _, c := range []struct {
		name, dir string
		code      int
	}{
		{"a result", good, 0},
		{"no result", t.TempDir(), 1},
		{"no directory", filepath.Join(good, "missing"), 1},
		{"scenarios", all, 0},
		{"scenarios of which the first is broken", broken, 1},
	} {
		if code := run(t.Context(), []string{"-check", c.dir}); code != c.code {
			t.Errorf("%s: exit code %d, want %d", c.name, code, c.code)
		}
	}
}

func TestKeepWantsAnEmptyDirectory(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "faults.jsonl"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	o := options{keep: dir}
	if _, err := o.prepare(); err == nil {
		t.Error("prepare accepted a directory that already holds a result")
	}
}

func TestWhichRunsAreSecured(t *testing.T) {
	for _, c := range []struct {
		args []string
		want bool
	}{
		{[]string{"-seed", "3"}, true},
		{[]string{"-seed", "4"}, false},
		{[]string{"-seed", "4", "-secure"}, true},
		{[]string{"-seed", "3", "-secure=false"}, false},
		{[]string{"-seed", "3", "-scenario", "copy"}, false},
		{[]string{"-seed", "3", "-program", "raftlookupd"}, false}, // the program may predate the security flags
		{[]string{"-seed", "3", "-older"}, false},
	} {
		var o options
		if err := o.flags().Parse(c.args); err != nil {
			t.Fatal(err)
		}
		if o.secured() != c.want {
			t.Errorf("%q: secured %v", c.args, o.secured())
		}
	}
}
