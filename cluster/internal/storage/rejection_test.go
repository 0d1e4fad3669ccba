package storage_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

// start opens a data path as the replica r1 does at startup, and closes it again.
func start(dir string) error { return startAs(dir, "r1", false) }

func startAs(dir, name string, given bool) error {
	d, err := storage.OpenDataPath(dir, name, given)
	if err != nil {
		return err
	}
	defer d.Close()
	s, err := storage.OpenStores(d, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	return s.Close()
}

// checkRejected checks that startup rejects a data path without changing it, with a one-line error that
// contains the directory and each piece of advice.
func checkRejected(t testing.TB, dir string, advice ...string) {
	t.Helper()
	before := trees.Read(t, dir, storage.LockFile)
	err := start(dir)
	if err == nil {
		t.Fatal("the data path was taken")
	}
	checkRejection(t, err, before, dir, advice...)
}

// checkRejection checks a startup error as checkRejected does. before is the earlier content of the data
// path.
func checkRejection(t testing.TB, err error, before map[string]string, dir string, advice ...string) {
	t.Helper()
	if path := trees.Difference(before, trees.Read(t, dir, storage.LockFile)); path != "" {
		t.Errorf("%s was changed; the error was: %v", path, err)
	}
	text := err.Error()
	if !errors.Is(err, storage.ErrData) || strings.Contains(text, "\n") || !strings.Contains(text, dir) {
		t.Errorf("want a one-line ErrData that names %s, got %q", dir, text)
	}
	if _, ok := errors.AsType[storage.OperatorError](err); !ok || storage.FaultOf(err) != nil {
		t.Errorf("the error counts as a fault of the disk: %v", err)
	}
	text = strings.Replace(text, diag.DataFiles, "", 1) // That list would match any file's name.
	for _, a := range advice {
		if !strings.Contains(text, a) {
			t.Errorf("error does not contain %q: %s", a, text)
		}
	}
}
