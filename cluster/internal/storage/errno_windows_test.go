package storage

import "golang.org/x/sys/windows"

// The errors that the system returns for an operation on a file. Package syscall defines ENOSPC and
// EMFILE here too, but Windows never returns them.
var (
	errNoSpace   = windows.ERROR_DISK_FULL
	errShortages = []error{windows.WSAEMFILE}
)
