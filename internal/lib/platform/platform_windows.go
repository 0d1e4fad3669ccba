package platform

import (
	"errors"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/windows"
)

// Lock locks an open file until the file is closed. If another process holds the lock, Lock returns ErrLocked
// without waiting.
func Lock(f *os.File) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, &windows.Overlapped{})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// renamePatience is how long Rename waits for other programs to close the destination file.
const renamePatience = 5 * time.Second

// Rename durably renames a file, replacing any file with the new name. Windows cannot replace an
// open file, and virus scanners open files briefly, so Rename retries for renamePatience.
func Rename(from, to string) error {
	old, oldErr := windows.UTF16PtrFromString(from)
	name, nameErr := windows.UTF16PtrFromString(to)
	if err := errors.Join(oldErr, nameErr); err != nil {
		return err
	}
	for started := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		err := windows.MoveFileEx(old, name, windows.MOVEFILE_REPLACE_EXISTING|windows.MOVEFILE_WRITE_THROUGH)
		if !IsInUse(err) || time.Since(started) > renamePatience {
			return err
		}
	}
}

// IsInUse reports whether a file could not be replaced or deleted because it is open.
func IsInUse(err error) bool {
	return errors.Is(err, windows.ERROR_ACCESS_DENIED) || errors.Is(err, windows.ERROR_SHARING_VIOLATION)
}

// Sync makes a file durable. It does nothing for a directory, because Windows cannot sync one.
// That is safe, because NTFS records metadata changes in its own journal.
func Sync(f *os.File) error {
	if info, err := f.Stat(); err != nil || info.IsDir() {
		return err
	}
	return f.Sync()
}

// FreeSpace returns the bytes available to this user on the file system of dir.
func FreeSpace(dir string) (int64, error) {
	path, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, err
	}
	var free uint64
	err = windows.GetDiskFreeSpaceEx(path, &free, nil, nil)
	return int64(free), err
}

// OpenFiles returns errors.ErrUnsupported, because Windows has no such limit.
func OpenFiles() (uint64, error) { return 0, errors.ErrUnsupported }

// FilesInUse returns 0, because Windows has no such limit.
func FilesInUse() (open, most uint64) { return 0, 0 }

// FullErrors lists the errors that indicate a full disk or an exhausted quota.
func FullErrors() []error {
	return []error{windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL, windows.ERROR_DISK_QUOTA_EXCEEDED}
}

// ErrReadOnly is the error of a write to a read-only file system.
const ErrReadOnly = windows.ERROR_WRITE_PROTECT

// IsRefused reports whether err means that a connection was refused.
func IsRefused(err error) bool { return errors.Is(err, windows.WSAECONNREFUSED) }

// IsReset reports whether err means that the peer reset the connection.
func IsReset(err error) bool {
	return errors.Is(err, windows.WSAECONNRESET) || errors.Is(err, windows.WSAECONNABORTED)
}

// IsShortage reports whether the system has no memory or handle for a new socket or file.
func IsShortage(err error) bool {
	return slices.ContainsFunc(shortages, func(shortage error) bool { return errors.Is(err, shortage) })
}

var shortages = []error{
	// Sockets
	windows.WSAENOBUFS,
	windows.WSAEMFILE,
	// Files
	windows.ERROR_TOO_MANY_OPEN_FILES,
	windows.ERROR_NOT_ENOUGH_MEMORY,
	windows.ERROR_OUTOFMEMORY,
	windows.ERROR_NO_SYSTEM_RESOURCES,
	windows.ERROR_COMMITMENT_LIMIT,
	windows.ERROR_NOT_ENOUGH_QUOTA,
}
