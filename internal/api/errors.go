package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// Error is what a client gets instead of what it asked for.
type Error struct {
	Code    int    // the HTTP status
	Message string // a word that programs may compare, such as NO_LEADER
	Reason  string // a sentence for people, which says what to do
}

// Error returns the reason.
func (e *Error) Error() string { return cmp.Or(e.Reason, e.Message) }

// Is implements errors.Is. A target without a reason stands for all errors of its code and message.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code && t.Message == e.Message && (t.Reason == "" || t.Reason == e.Reason)
}

// Errorf returns an error of that kind with a reason of its own.
func Errorf(kind *Error, format string, args ...any) error {
	return &Error{kind.Code, kind.Message, fmt.Sprintf(format, args...)}
}

// AsPermanent returns the Error in err if asking again does not help: it is no "unavailable".
func AsPermanent(err error) (refusal *Error, ok bool) {
	return refusal, errors.As(err, &refusal) && refusal.Code != http.StatusServiceUnavailable
}

func unavailable(message, reason string) *Error {
	return &Error{http.StatusServiceUnavailable, message, reason}
}

// A replica returns these when it cannot do now what it is asked.
var (
	ErrNotReady     = unavailable("NOT_READY", "this replica has not caught up since its start")
	ErrNoLeader     = unavailable("NO_LEADER", "no leader is known")
	ErrNotCommitted = unavailable("NOT_COMMITTED", "the change was not committed in time; it may be later")
	ErrNotReached   = unavailable("INDEX_NOT_REACHED", "this replica has not applied that index yet")
	ErrNotConfirmed = unavailable("NOT_CONFIRMED", "no majority has confirmed in time that the leader leads")
	ErrOverloaded   = unavailable("OVERLOADED", "too many changes wait to be committed")
	ErrDiskFull     = unavailable("DISK_FULL", "the disk of this replica is full")
	ErrInvalid      = unavailable("INVALID_ARGUMENT", "a text is longer than the registry takes")
	ErrTooLarge     = unavailable("TOO_LARGE", "the change is larger than the log takes")
	ErrClosed       = unavailable("CLOSED", "this replica is stopping")
	ErrIsolated     = unavailable("ISOLATED", "this replica has heard no leader for too long and takes no nsqds")
	ErrUnanswered   = unavailable("ISOLATED",
		"the leader has not answered this replica for too long, so it takes no nsqds")
	ErrLeft = unavailable("ISOLATED", "this replica leaves its cluster, or has left it, and takes no nsqds")
)

// ErrLimit is the kind of refusal of a change that would exceed a limit for clients; see Errorf.
var ErrLimit = &Error{Code: http.StatusTooManyRequests, Message: "LIMIT_REACHED"}

// The kinds of refusals of an operation on the cluster; see Errorf. HTTP answers ErrRefused with
// the operation before it, as in JOIN_REFUSED.
var (
	ErrRefused       = &Error{Code: http.StatusConflict, Message: "REFUSED"}
	ErrNoSuchReplica = &Error{Code: http.StatusNotFound, Message: "NO_SUCH_REPLICA"}
	ErrNoAnswer      = &Error{Code: http.StatusBadGateway, Message: "NO_ANSWER"}
)

// Restoring a backup returns these.
var (
	// ErrBadBackup wraps what is wrong with the file, an error of package snapfile or fsm.
	ErrBadBackup = &Error{http.StatusBadRequest, "BAD_SNAPSHOT", "nothing was restored"}
	// ErrForeignBackup means that the file is of another cluster.
	ErrForeignBackup = &Error{http.StatusConflict, "FOREIGN_SNAPSHOT",
		"nothing was restored: the file is of another cluster, and is taken only with force"}
	// ErrRestoring means that another restore is under way at this replica.
	ErrRestoring = &Error{http.StatusConflict, "RESTORING",
		"nothing was restored: this replica is restoring already, try again when that is done"}
)

// OneLine returns an error's text without line breaks.
func OneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
