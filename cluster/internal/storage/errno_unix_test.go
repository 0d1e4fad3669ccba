//go:build unix

package storage

import "syscall"

// The errors that the system returns for an operation on a file.
var (
	errNoSpace   = syscall.ENOSPC
	errShortages = []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM}
)
