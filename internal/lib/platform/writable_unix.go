//go:build unix

package platform

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// CheckWritable returns an error if this process may not create files in a directory, for example
// because of its permissions or a read-only mount. It writes nothing.
func CheckWritable(dir string) error {
	if os.Geteuid() == 0 {
		// access(2) would ignore that this thread has taken on another user's file permissions.
		err := unix.Faccessat(unix.AT_FDCWD, dir, unix.W_OK|unix.X_OK, unix.AT_EACCESS)
		if errors.Is(err, unix.EACCES) {
			return err
		}
	}
	return unix.Access(dir, unix.W_OK|unix.X_OK)
}

// CheckMappable returns an error if the file system refuses to map an open file into memory.
func CheckMappable(f *os.File) error {
	mapped, err := unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	return unix.Munmap(mapped)
}
