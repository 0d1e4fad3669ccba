package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// Error is an error that is reported to clients.
type Error struct {
	// Code is the HTTP status code.
	Code int
	// Message is a stable identifier that programs may compare, such as NO_LEADER.
	Message string
	// Reason explains the error to people.
	Reason string
}

// Error returns the reason.
func (e *Error) Error() string { return cmp.Or(e.Reason, e.Message) }

// Is implements errors.Is. A target without a reason matches every error with its code and message.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code && t.Message == e.Message && (t.Reason == "" || t.Reason == e.Reason)
}

// Errorf returns a copy of the given error with a formatted reason.
func Errorf(kind *Error, format string, args ...any) error {
	return &Error{kind.Code, kind.Message, fmt.Sprintf(format, args...)}
}

// AsPermanent returns the Error that err wraps, and reports whether it is permanent. A permanent
// error is not worth retrying. Only errors with status 503 are temporary.
func AsPermanent(err error) (*Error, bool) {
	e, ok := errors.AsType[*Error](err)
	return e, ok && e.Code != http.StatusServiceUnavailable
}

// ErrLocalOnly accompanies the error of a write that a replica could not commit.
var ErrLocalOnly = errors.New("the change was not committed, and applies only to this replica until it " +
	"commits again; repeat the request then")

func unavailable(message, reason string) *Error {
	return &Error{http.StatusServiceUnavailable, message, reason}
}

// These errors have the status code 503, which means that the replica cannot serve the request
// right now.
var (
	ErrNotReady     = unavailable("NOT_READY", "this replica has not caught up since it started")
	ErrNoLeader     = unavailable("NO_LEADER", "no leader is known")
	ErrNotCommitted = unavailable("NOT_COMMITTED", "the change was not committed in time; it may still be")
	ErrNotReached   = unavailable("INDEX_NOT_REACHED", "this replica has not applied that index yet")
	ErrNotConfirmed = unavailable("NOT_CONFIRMED", "a quorum did not confirm the leader in time")
	ErrOverloaded   = unavailable("OVERLOADED", "too many changes are waiting to be committed")
	ErrDiskFull     = unavailable("DISK_FULL", "this replica's disk is full")
	ErrInvalid      = unavailable("INVALID_ARGUMENT", "a string exceeds the registry's length limit")
	ErrTooLarge     = unavailable("TOO_LARGE", "the change is too large for the Raft log")
	ErrClosed       = unavailable("CLOSED", "this replica is stopping")
	ErrLeft         = unavailable("ISOLATED",
		"this replica is rejecting nsqds because it is leaving or has left its cluster")
)

// ErrLimit is passed to Errorf to reject a change that would exceed one of the limits on clients.
var ErrLimit = &Error{Code: http.StatusTooManyRequests, Message: "LIMIT_REACHED"}

// These errors are passed to Errorf to reject an operation on the cluster. The HTTP API prefixes
// the message of ErrRejected with the operation, as in JOIN_REFUSED.
var (
	ErrRejected      = &Error{Code: http.StatusConflict, Message: "REFUSED"}
	ErrNoSuchReplica = &Error{Code: http.StatusNotFound, Message: "NO_SUCH_REPLICA"}
	ErrNoResponse    = &Error{Code: http.StatusBadGateway, Message: "NO_ANSWER"}
)

// These errors are returned when restoring a backup.
var (
	// ErrBadBackup means that the file is invalid. It is wrapped together with the underlying error
	// from the snapfile or fsm package.
	ErrBadBackup = &Error{http.StatusBadRequest, "BAD_SNAPSHOT", "nothing was restored"}
	// ErrForeignBackup means that the file was saved from another cluster.
	ErrForeignBackup = &Error{http.StatusConflict, "FOREIGN_SNAPSHOT",
		"nothing was restored: the file is from another cluster; use force to restore it anyway"}
	// ErrRestoring means that another restore is in progress on this replica.
	ErrRestoring = &Error{http.StatusConflict, "RESTORING",
		"nothing was restored: another restore is in progress on this replica; retry when it is done"}
)

// OneLine returns an error's text without line breaks.
func OneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
