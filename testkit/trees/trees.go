// Package trees reads, compares and copies directory trees in tests.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package trees

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Read returns the contents of all files below dir, keyed by path. Entries directly in dir are
// skipped if skipNames lists their names. The value for a directory is the string "folder".
func Read(t testing.TB, dir string, skipNames ...string) map[string]string {
	t.Helper()
	found := make(map[string]string)
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			found[path] = "folder"
			return err
		}
		raw, err := os.ReadFile(path)
		found[path] = string(raw)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range skipNames {
		delete(found, filepath.Join(dir, name))
	}
	return found
}

// Difference returns a path at which two results of Read differ, or "" if they are equal.
func Difference(before, after map[string]string) string {
	for path, content := range before {
		if got, ok := after[path]; !ok || got != content {
			return path
		}
	}
	for path := range after {
		if _, ok := before[path]; !ok {
			return path
		}
	}
	return ""
}

// Copy copies a directory as a backup program would and returns the copy's path. It retries if a
// running program replaces a file during the copy.
func Copy(t testing.TB, from string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "data")
	err := os.CopyFS(to, os.DirFS(from))
	for range 10 {
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
		err = errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return to
}

// AddBystanders creates files below dir that the code under test must leave alone, and checks them when
// the test ends. The names are separated by slashes. The files are old, so that their age does not protect them.
func AddBystanders(t testing.TB, dir string, names ...string) {
	t.Helper()
	old := time.Date(1990, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, name := range names {
		path := filepath.Join(dir, filepath.FromSlash(name))
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(name), 0o644),
			os.Chtimes(path, old, old))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if got, err := os.ReadFile(path); string(got) != name {
				t.Errorf("the bystander %s was changed or deleted (%v)", name, err)
			}
		})
	}
}

// Unchanged checks that f changes nothing below dir. The error starts with what.
func Unchanged(t testing.TB, dir, what string, f func()) {
	t.Helper()
	before := Read(t, dir)
	f()
	if path := Difference(before, Read(t, dir)); path != "" {
		t.Errorf("%s has changed %s", what, path)
	}
}
