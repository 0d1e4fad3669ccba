package storage

import (
	"cmp"
	"os"
	"runtime"
	"testing"
)

// TrySymlink creates a symbolic link, and reports whether it could. Windows requires a privilege for
// that, and Wine reports success without creating one. On any other system, a failure ends the test.
func TrySymlink(t *testing.T, target, link string) bool {
	t.Helper()
	err := os.Symlink(target, link)
	_, missing := os.Readlink(link)
	if err = cmp.Or(err, missing); err != nil && runtime.GOOS != "windows" {
		t.Fatal(err)
	}
	return err == nil
}
