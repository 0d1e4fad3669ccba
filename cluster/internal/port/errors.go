package port

import (
	"errors"
	"fmt"
	"strings"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// FailureOf returns what the error of a call says of the other replica. Replicas tell each other
// the reason of a refusal only as text.
func FailureOf(err error) peers.Failure {
	return peers.Failure{Err: err, Absent: IsAbsent(err), Why: reasonOf(err)}
}

// reasonOf returns the reason for a failed call, as in findings.Report.
func reasonOf(err error) string {
	var secure *tlsError
	switch {
	case errors.As(err, &secure):
		return secure.kind
	case err != nil && strings.Contains(err.Error(), unauthenticatedText):
		return findings.KeyMismatch
	}
	return findings.Silent
}

// absentError means that the replica does not listen at any of its known addresses.
type absentError struct{ error }

// Unwrap returns the error of the dial.
func (e absentError) Unwrap() error { return e.error }

// IsAbsent reports whether a call failed because the replica does not listen at any of its known addresses.
func IsAbsent(err error) bool {
	var absent absentError
	return errors.As(err, &absent)
}

// wrongTargetError refuses a greeting that is meant for another replica or cluster.
type wrongTargetError struct{ reason string }

// Error returns the reason.
func (e *wrongTargetError) Error() string { return e.reason }

// wrongTarget returns an wrongTargetError with a formatted reason.
func wrongTarget(format string, args ...any) error {
	return &wrongTargetError{fmt.Sprintf(format, args...)}
}

// isAbsentAt reports whether a dial failed because the replica does not listen at that address.
func isAbsentAt(err error) bool {
	var another *wrongTargetError
	return platform.IsRefused(err) || errors.As(err, &another)
}

// IsRejected reports whether a dial failed because one side rejected the other in the handshake. It
// also matches on the text, because hashicorp/raft does not always wrap errors.
func IsRejected(err error) bool {
	var history *historyError
	return errors.As(err, &history) || (err != nil && strings.Contains(err.Error(), rejectedPrefix))
}
