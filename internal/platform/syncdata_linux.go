package platform

import (
	"os"

	"golang.org/x/sys/unix"
)

// SyncData makes the content of a file durable whose size has not changed since the last Sync. The
// time of the last change may be lost, which saves a write.
func SyncData(f *os.File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); err != unix.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
