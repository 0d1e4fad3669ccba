package systemd

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// requireThreadChange skips the test unless change works on a thread of its own. Containers may forbid that.
func requireThreadChange(t *testing.T, change func() error) {
	t.Helper()
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		result <- change()
	}()
	if err := <-result; err != nil {
		t.Skipf("needs more privileges: %v", err)
	}
}

func TestImpersonateUsesTheWorkingDirectory(t *testing.T) {
	requireThreadChange(t, func() error { return unix.Unshare(unix.CLONE_FS) })
	s, _ := load(t, map[string]string{"lib/" + unitName: "[Service]\nWorkingDirectory=DIR\n", "key": "secret"})
	var asService error
	s.Impersonate(func() { _, asService = os.Stat("key") })
	if _, afterwards := os.Stat("key"); asService != nil || afterwards == nil {
		t.Errorf("as the service: %v; afterwards: %v", asService, afterwards)
	}
}

func TestImpersonateUsesTheGroups(t *testing.T) {
	const supplementary = 4321
	nobody, err := user.Lookup("nobody")
	if err != nil || os.Geteuid() != 0 {
		t.Skip("needs root, and the user nobody")
	}
	requireThreadChange(t, func() error { return unix.Setgroups([]int{supplementary}) })
	primary, _ := strconv.Atoi(nobody.Gid)
	s, dir := load(t, map[string]string{"lib/" + unitName: "[Service]\nUser=nobody\nSupplementaryGroups=4321\n"})
	// A path relative to an open directory does not depend on the permissions of that directory's parents.
	root, err := os.OpenRoot(dir)
	if err = errors.Join(err, os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	for name, gid := range map[string]int{"primary": primary, "supplementary": supplementary, "root": 0} {
		path := filepath.Join(dir, name)
		err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, 0o640), os.Chown(path, 0, gid))
		if err != nil {
			t.Skipf("needs more privileges: %v", err)
		}
		s.Impersonate(func() { _, err = root.ReadFile(name) })
		if denied := errors.Is(err, fs.ErrPermission); denied != (gid == 0) || (!denied && err != nil) {
			t.Errorf("reading a file of the %s group: %v", name, err)
		}
	}
}
