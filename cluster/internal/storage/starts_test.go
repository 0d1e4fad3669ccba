package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each start increments the count, which restarts when the data path gets a new ID.
func TestStartsAreCounted(t *testing.T) {
	dir := t.TempDir()
	begin := func() Starts {
		t.Helper()
		d, err := OpenDataPath(dir, "r1", false)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		l, err := d.CountStart()
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	first := begin()
	second := begin()
	if nonce, ok := second.Nonce(1); second.Count != 2 || !ok || nonce != first.NewestStart().Nonce {
		t.Errorf("first %v, second %v", first, second)
	}
	d, err := OpenDataPath(dir, "r1", false)
	if err != nil {
		t.Fatal(err)
	}
	err = d.Update(func(id *Identity) { id.ID = RandomID() })
	if d.Close(); err != nil {
		t.Fatal(err)
	}
	if l := begin(); l.Count != 1 {
		t.Errorf("under another id: %v", l)
	}
	path := filepath.Join(dir, StartsFile)
	for content, advice := range map[string]string{"{": "move the files out", `{"format":9}`: "upgrade"} {
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		d, err := OpenDataPath(dir, "r1", false)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = d.CountStart(); !errors.Is(err, ErrData) || !strings.Contains(err.Error(), advice) {
			t.Errorf("%s contains %s: error %v", StartsFile, content, err)
		}
		d.Close()
	}
}
func TestStartsThatAreKept(t *testing.T) {
	var l Starts
	var all []Start
	for range 3 * MaxStarts {
		l = l.Next()
		all = append(all, l.NewestStart())
	}
	if l.Count != uint64(len(all)) || len(l.Nonces) != MaxStarts {
		t.Fatalf("start %d, %d nonces", l.Count, len(l.Nonces))
	}
	for _, was := range all {
		nonce, kept := l.Nonce(was.Number)
		if kept != (was.Number+MaxStarts > l.Count) || kept && nonce != was.Nonce {
			t.Errorf("start %d: nonce %d, %v, want %d", was.Number, nonce, kept, was.Nonce)
		}
	}
	if _, kept := l.Nonce(l.Count + 1); kept {
		t.Error("got a nonce for a start that has not happened")
	}
}
