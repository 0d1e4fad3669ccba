package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// moveAway is the advice that is appended to an error about corrupt data. It names the files,
// because the data path may be a mount point, which cannot be renamed, or be shared with an nsqd.
const moveAway = "first check that other voters are healthy and have a quorum without this replica; " +
	"only then move the files out of the data path (only " + diag.DataFiles + ") and restart; " +
	"if they have no quorum, or the replica is standalone, " + RestoreAdvice

// RestoreAdvice is the advice for a damaged replica without which there is no quorum. An empty data path
// alone would leave the other of two voters without a leader for good. A standalone replica would lose its
// declared channels, and with them the first messages of their topics.
const RestoreAdvice = "follow 'Losing a replica' in docs/emergencies.md, which restores its topics"

// CheckDisk is the advice that is appended to an error about data that is inaccessible but may be
// intact.
const CheckDisk = "check the disk and the file permissions, or choose another -data-path"

// ErrData is wrapped by every error about the content or the accessibility of a data path. Such an
// error is either an OperatorError or a fault of the disk; see FaultOf.
var ErrData = errors.New("data path")

// OperatorError is a problem that waiting for the disk cannot solve: a wrong -data-path, a missing
// permission, or data that is in use, another replica's, too new or damaged.
type OperatorError struct{ error }

// Unwrap returns the error that describes the problem.
func (e OperatorError) Unwrap() error { return e.error }

// DataError returns an error that wraps ErrData and names the directory. The format should end with
// advice, such as CheckDisk. The result is an OperatorError if its cause says so. A missing
// permission gets advice of its own, because nothing else tells the user of a container who needs it.
func DataError(dir, format string, args ...any) error {
	err := fmt.Errorf("%w %s: %w", ErrData, dir, fmt.Errorf(format, args...))
	if uid := os.Geteuid(); uid >= 0 && errors.Is(err, fs.ErrPermission) { // Windows has no user IDs.
		err = fmt.Errorf("%w; user ID %d must own the replica's files (%s); "+
			"if an nsqd uses the directory, keep its owner: stop the replica, move only those files "+
			"to a new data path, and start it there; in Kubernetes, set fsGroup",
			err, uid, diag.DataFiles)
	}
	mistakes := []error{fs.ErrPermission, bolterrors.ErrTimeout, fsm.ErrTooNew, ErrIncarnation}
	if slices.ContainsFunc(mistakes, func(cause error) bool { return errors.Is(err, cause) }) || isMisplaced(dir, err) {
		return OperatorError{err}
	}
	return err
}

// isMisplaced reports whether err concerns a directory in the place of one of dir's files, or the
// reverse. A container's mount of a single file can cause that.
func isMisplaced(dir string, err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok || filepath.Dir(failed.Path) != filepath.Clean(dir) || filepath.Clean(failed.Path) == filepath.Clean(dir) {
		return false
	}
	info, err := os.Stat(failed.Path)
	return err == nil && info.IsDir() != (info.Name() == SnapshotDir)
}

// refuse is DataError for an OperatorError.
func (d *DataPath) refuse(format string, args ...any) error {
	return OperatorError{DataError(d.Dir, format, args...)}
}

// Damaged returns an error that wraps ErrData and reports that a part of the data path is corrupt
// or unreadable. partName names that part. The advice depends on err.
func (d *DataPath) Damaged(partName string, err error) error {
	if unreachable(err) {
		return DataError(d.Dir, "%s cannot be read (%w): %s", partName, err, CheckDisk)
	}
	return d.refuse("%s is truncated or corrupt (%w): %s", partName, err, moveAway)
}

// unreachable reports whether err means that the system failed to deliver data that may be intact.
func unreachable(err error) bool {
	_, system := errors.AsType[syscall.Errno](err)
	return (system && !errors.Is(err, fs.ErrNotExist)) || errors.Is(err, bolterrors.ErrTimeout)
}

// checkSetting turns the error of a write to dir into an OperatorError if dir holds no replica and
// is no place for one, such as a container's read-only root file system where a volume should be.
func checkSetting(dir string, err error) error {
	if err == nil || IsDiskFull(err) || !isAbsent(filepath.Join(dir, IdentityFile)) {
		return err
	}
	if info, failed := os.Stat(dir); failed != nil || !info.IsDir() || IsReadOnly(err) ||
		errors.Is(err, fs.ErrNotExist) {
		return OperatorError{err}
	}
	return err
}

// isAbsent reports whether the file system confirms that there is nothing at path. One that has
// failed confirms nothing.
func isAbsent(path string) bool {
	_, err := filepath.EvalSymlinks(path)
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok || errors.Is(err, fs.ErrNotExist) { // Other errors mean a loop, or a file in a directory's place.
		return err != nil
	}
	entries, err := os.ReadDir(filepath.Dir(failed.Path))
	return err == nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.Name() == filepath.Base(failed.Path)
	})
}
