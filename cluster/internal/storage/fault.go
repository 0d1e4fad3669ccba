package storage

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// The faults of a disk. Every error from Space.Fault and FaultOf wraps one of them.
var (
	ErrDiskFull   = errors.New("the disk is full")
	ErrDiskFailed = errors.New("the disk has failed")
	ErrDiskHangs  = errors.New("the disk hangs")
)

// IsDiskFull reports whether err means that the disk is full or a quota is exhausted. It also checks
// the error's text, because bbolt does not wrap every system error.
func IsDiskFull(err error) bool {
	return err != nil && slices.ContainsFunc(append(platform.FullErrors(), ErrDiskFull), func(full error) bool {
		return errors.Is(err, full) || strings.Contains(err.Error(), full.Error())
	})
}

// IsRejection reports whether a write was not attempted because the disk has a known fault.
func IsRejection(err error) bool {
	return errors.Is(err, ErrDiskFull) || errors.Is(err, ErrDiskFailed) || errors.Is(err, ErrDiskHangs)
}

// IsReadOnly reports whether err means that the file system is read-only.
func IsReadOnly(err error) bool { return errors.Is(err, platform.ErrReadOnly) }

// FaultOf returns the fault of the disk behind an error of opening or probing a data path. Every
// error about the data path is a fault unless it is an OperatorError. The result is nil for that, and
// for an error about anything else, such as a port that is in use.
func FaultOf(err error) error {
	if _, mistake := errors.AsType[OperatorError](err); mistake || (!errors.Is(err, ErrData) && !IsRejection(err)) {
		return nil
	}
	return asFault(err)
}

// asFault words an error of the store as a fault. The result names no path, so that any client may
// see it.
func asFault(err error) error {
	if IsDiskFull(err) {
		return ErrDiskFull
	}
	if errors.Is(err, ErrDiskHangs) {
		return ErrDiskHangs
	}
	if errors.Is(err, ErrCorruptEntry) {
		return diskFailure{ErrCorruptEntry}
	}
	errno, fromSystem := errors.AsType[syscall.Errno](err)
	switch unreadable := errors.Is(err, ErrUnreadablePage); {
	case unreadable && fromSystem:
		return diskFailure{fmt.Errorf("%w: %w", ErrUnreadablePage, errno)}
	case unreadable:
		return diskFailure{ErrUnreadablePage}
	case fromSystem:
		return diskFailure{errno}
	}
	if known, ok := errors.AsType[diskFailure](err); ok {
		return known
	}
	// A message ends with its innermost cause.
	parts := strings.Split(strings.TrimSuffix(err.Error(), ": "+CheckDisk), ": ")
	return diskFailure{errors.New(parts[len(parts)-1])}
}

// CauseOf returns the system's error behind a fault, or the fault itself if there is none.
func CauseOf(fault error) error {
	if f, ok := errors.AsType[diskFailure](fault); ok {
		return f.cause
	}
	return fault
}

// diskFailure is ErrDiskFailed together with the system's error.
type diskFailure struct{ cause error }

func (f diskFailure) Error() string   { return ErrDiskFailed.Error() + " (" + f.cause.Error() + ")" }
func (f diskFailure) Unwrap() []error { return []error{ErrDiskFailed, f.cause} }

// probeSize is one block of most file systems.
const probeSize = 4096

// Probe writes, syncs and deletes a small file in dir. It blocks if the disk hangs. Errors wrap
// ErrData. A shortage of file descriptors or memory says nothing about the disk, and is no error.
func Probe(h host.Host, dir string) error {
	if err := writeProbe(h, dir); err != nil && !platform.IsShortage(err) {
		return checkSetting(dir, DataError(dir, "is not writable: %w: %s", err, CheckDisk))
	}
	return nil
}

func writeProbe(h host.Host, dir string) error {
	f, err := os.CreateTemp(dir, IncomingPattern)
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // RemoveLeftovers deletes a file that remains.
	_, err = f.Write(make([]byte, probeSize))
	return errors.Join(err, h.Sync(f), f.Close())
}
