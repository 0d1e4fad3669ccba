package ctl

import (
	"os"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

func TestInspectInvalidFiles(t *testing.T) {
	whole := string(snapshotBytes(t, "body"))
	for text, want := range map[string]error{
		whole[:40]:                 snapfile.ErrDamaged,
		"#!/bin/sh\n":              snapfile.ErrNotSnapshot,
		"raftlookupd-snapshot 7\n": snapfile.ErrTooNew,
	} {
		r := (&run{stdin: strings.NewReader(text)}).do(t, "snapshot", "inspect", "-")
		if got := r.stderr.String(); r.code != 1 || !strings.HasPrefix(got, "lookupctl: read snapshot -: ") ||
			!strings.Contains(got, want.Error()) || strings.Count(got, "\n") != 1 {
			t.Errorf("exit code %d, %s", r.code, got)
		}
	}
	(&run{}).do(t, "snapshot", "inspect", "/nowhere/x").want(t, 1, "",
		"lookupctl: read snapshot: open /nowhere/x: no such file or directory\n")
}

func TestInspectShowsThatASnapshotIsStale(t *testing.T) {
	r := &run{stdin: strings.NewReader(snapshotWith(t, snapfile.Header{Unconfirmed: true}))}
	if r.do(t, "snapshot", "inspect", "-"); !strings.Contains(r.stdout.String(), "the age of its data is unknown") {
		t.Errorf("%s%s", &r.stdout, &r.stderr)
	}
}

func TestSnapshotsStayOffTheTerminal(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skip(err)
	}
	defer terminal.Close()
	if !output.IsTerminal(terminal) {
		t.Skip("/dev/ptmx is not a terminal")
	}
	a := saves(t, ok(string(snapshotBytes(t, "body"))))
	for _, command := range []string{"save", "inspect"} {
		args := []string{"--addr", a.URL, "snapshot", command, "-"}
		if code := Run(t.Context(), args, nil, terminal, terminal, terminal); code != exitUsage {
			t.Errorf("%s: exit code %d", command, code)
		}
	}
	file, err := os.Open(snapshotFile(t))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if r := (&run{stdin: file}).do(t, "snapshot", "inspect", "-"); r.code != 0 {
		t.Errorf("from a redirected file: exit code %d: %s", r.code, &r.stderr)
	}
}
