package platform

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// Every status calls FilesInUse, and the runtime would never close a descriptor that it left open.
func TestFilesInUseLeavesNoFileOpen(t *testing.T) {
	const calls = 100
	first, most := FilesInUse()
	for range calls {
		FilesInUse()
	}
	if last, _ := FilesInUse(); first == 0 || first >= most || last >= first+calls {
		t.Errorf("%d of %d files were in use, and now %d are", first, most, last)
	}
}

func TestUnacked(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if n := Unacked(c); n != 0 {
		t.Errorf("%d bytes before the first write", n)
	}
	// Nobody reads, so the peer stops acknowledging once its buffer is full.
	go func() { _, _ = c.Write(make([]byte, 64<<20)) }()
	eventually.True(t, eventually.Soon, "some bytes are unacknowledged", func() error {
		if Unacked(c) == 0 {
			return errors.New("none are")
		}
		return nil
	})
}

// A container may get a new UID, and share its volume with the previous one through a group.
func TestCopyOwnerAndModeKeepsTheGroupOfAnotherUser(t *testing.T) {
	const previous, current, group = 1234, 1235, 5678
	t.Chdir(t.TempDir())
	f, err := os.Create("new")
	if err = errors.Join(err, os.Chmod(".", 0o755), os.WriteFile("old", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	ready, copied := make(chan bool, 1), make(chan error, 1)
	go func() {
		// The changes apply only to this thread, which ends with the goroutine.
		runtime.LockOSThread()
		err := errors.Join(os.Chown("new", current, 0), os.Chown("old", previous, group),
			unix.Setgroups([]int{group}), unix.Setfsuid(current))
		uid, _ := unix.SetfsuidRetUid(-1) // Setfsuid does not report a refusal.
		ready <- err == nil && uid == current
		copied <- CopyOwnerAndMode(f, "old")
	}()
	if !<-ready {
		<-copied
		t.Skip("needs the privileges of root")
	}
	if err := <-copied; !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %v, want a permission error", err)
	}
	if info, err := f.Stat(); err != nil || OwnerOf(info) != (Owner{UID: current, GID: group}) {
		t.Errorf("the file has %+v, error %v", info, err)
	}
}
