//go:build unix

package platform

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Lock locks an open file until it is closed. It does not wait: it returns ErrLocked if another process holds the lock.
func Lock(f *os.File) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// Rename renames a file, and replaces another one of that name. That is durable after Sync of the folder.
func Rename(from, to string) error { return os.Rename(from, to) }

// IsInUse returns false, because open files can be replaced and deleted.
func IsInUse(error) bool { return false }

// Sync makes a file durable, or the names of the files in a folder.
func Sync(f *os.File) error { return f.Sync() }

// FreeSpace returns the bytes that a user may still write to the file system of a folder.
func FreeSpace(dir string) (int64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	return int64(s.Bavail) * int64(s.Bsize), err
}

// OpenFiles returns how many files a process may open. Go's runtime has raised the soft limit to the hard one.
func OpenFiles() (uint64, error) {
	var r syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r)
	return uint64(r.Cur), err
}

// FilesInUse returns about how many files this process has open, and how many it may open. A new
// file gets the smallest free number, which is the number of open files unless some were closed
// before others.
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

// FullErrors returns the errors of writes to a disk that is full, or whose quota is used up.
func FullErrors() []error { return []error{unix.ENOSPC, unix.EDQUOT} }

// AccessErrors returns the errors of reads that say nothing about the data, because it could not be reached.
func AccessErrors() []error {
	return []error{unix.EACCES, unix.EPERM, unix.EIO, unix.EMFILE, unix.ENFILE, unix.ENOMEM}
}

// IsRefused reports whether nothing listens at an address that was dialed.
func IsRefused(err error) bool { return errors.Is(err, unix.ECONNREFUSED) }

// IsReset reports whether the other side has cut off a connection.
func IsReset(err error) bool { return errors.Is(err, unix.ECONNRESET) || errors.Is(err, unix.EPIPE) }

// IsShortage reports whether the system has no memory for a new connection.
func IsShortage(err error) bool { return errors.Is(err, unix.ENOBUFS) || errors.Is(err, unix.ENOMEM) }
