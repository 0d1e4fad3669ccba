// Package trees reads, compares and copies folders. It serves tests.
package trees

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// Read returns the contents of all files in a folder by path, without the files of the given names.
// A folder has the content "folder".
func Read(t testing.TB, dir string, without ...string) map[string]string {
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
	for _, name := range without {
		delete(found, filepath.Join(dir, name))
	}
	return found
}

// Difference returns the first path at which two results of Read differ, or "" if they are equal.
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

// Copy copies a folder as a backup program would, and returns the copy. Programs may replace files of it meanwhile.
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
