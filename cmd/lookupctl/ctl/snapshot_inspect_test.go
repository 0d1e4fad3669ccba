package ctl

import (
	"strings"
	"testing"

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
