package ctl

import (
	"io"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// A backup that this user cannot read may be the best one.
func TestMakingRoomSparesUnreadableBackups(t *testing.T) {
	dir := t.TempDir()
	left := writeBackups(t, dir, "ggu")
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	// Root can read any file, so this thread uses the files as another user.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Setfsuid(65534)
	_, denied := os.ReadFile("registry-20240103T000000Z.snap")
	err := newProgram(nil, nil, io.Discard, io.Discard).makeRoom(".", "c1", 1, 1, 0)
	_ = unix.Setfsuid(os.Geteuid())
	if denied == nil {
		t.Skip("this user can read any file")
	}
	if err != nil || left() != "-gu" {
		t.Errorf("left %s, error %v", left(), err)
	}
}
