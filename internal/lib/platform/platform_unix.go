//go:build unix

package platform

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Lock locks an open file until the file is closed. If another process holds the lock, Lock returns ErrLocked
// without waiting.
func Lock(f *os.File) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// Rename renames a file, replacing any file with the new name. The rename is durable once the
// directory has been synced.
func Rename(from, to string) error { return os.Rename(from, to) }

// IsInUse returns false, because open files can be replaced and deleted.
func IsInUse(error) bool { return false }

// Sync makes a file, or the entries of a directory, durable.
func Sync(f *os.File) error { return f.Sync() }

// FreeSpace returns the bytes available to unprivileged users on the file system of dir.
func FreeSpace(dir string) (int64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	return int64(s.Bavail) * int64(s.Bsize), err
}

// OpenFiles returns the limit on open files. The Go runtime has already raised the soft limit to
// the hard limit.
func OpenFiles() (uint64, error) {
	var r syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r)
	return uint64(r.Cur), err
}

// FilesInUse estimates how many files this process has open, and returns the limit. The estimate is
// the lowest free descriptor, so it is too low if there are gaps.
func FilesInUse() (open, most uint64) {
	most, err := OpenFiles()
	if err != nil {
		return 0, 0
	}
	n, err := unix.Open(os.DevNull, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return most, most
	}
	_ = unix.Close(n)
	return uint64(n), most
}

// FullErrors lists the errors that indicate a full disk or an exhausted quota.
func FullErrors() []error { return []error{unix.ENOSPC, unix.EDQUOT} }

// ErrReadOnly is the error of a write to a read-only file system.
const ErrReadOnly = unix.EROFS

// IsRefused reports whether err means that a connection was refused.
func IsRefused(err error) bool { return errors.Is(err, unix.ECONNREFUSED) }

// IsReset reports whether err means that the peer reset the connection.
func IsReset(err error) bool { return errors.Is(err, unix.ECONNRESET) || errors.Is(err, unix.EPIPE) }

// IsShortage reports whether the system has no memory or descriptor for a new socket or file.
func IsShortage(err error) bool {
	return errors.Is(err, unix.ENOBUFS) || errors.Is(err, unix.ENOMEM) ||
		errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE)
}
