package storage

import "golang.org/x/sys/windows"

// The errors that the system returns for an operation on a file. Package syscall defines ENOSPC and
// EMFILE here too, but Windows never returns them.
var (
	errNoSpace   = windows.ERROR_DISK_FULL
	errShortages = []error{
		windows.ERROR_TOO_MANY_OPEN_FILES,
		windows.ERROR_NOT_ENOUGH_MEMORY,
		windows.ERROR_OUTOFMEMORY,
		windows.ERROR_NO_SYSTEM_RESOURCES,
		windows.ERROR_COMMITMENT_LIMIT,
		windows.ERROR_NOT_ENOUGH_QUOTA,
	}
)
