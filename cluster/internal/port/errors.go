package port

import (
	"errors"
	"fmt"
	"strings"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// FailureOf classifies the error of a dial or a call for the peer table.
func FailureOf(err error) peers.Failure {
	return peers.Failure{Err: err, Absent: IsAbsent(err), Why: reasonOf(err)}
}

// reasonOf returns the reason for a failure, as diag.Report.ConnectFailures lists it. reasonOf
// has to match on the error's text, because replicas send each other the reason for a rejection
// only as text.
func reasonOf(err error) string {
	var secure *tlsError
	switch {
	case errors.As(err, &secure):
		return secure.kind
	case err != nil && strings.Contains(err.Error(), unauthenticatedText):
		return diag.KeyMismatch
	}
	return diag.Silent
}

// absentError means that a replica is not listening at any of its known addresses.
type absentError struct{ error }

func (e absentError) Unwrap() error { return e.error }

// IsAbsent reports whether a dial or a call failed because the replica is not listening at any of
// its known addresses. A timeout does not count.
func IsAbsent(err error) bool {
	return errors.As(err, new(absentError))
}

// These phrases distinguish the two reasons for a wrongTargetError. A rejection carries its reason only
// as text, and every release sends these words, so they must not change.
const (
	OtherClusterText = "is of cluster"
	OtherReplicaText = "meant for replica"
)

// wrongTargetError rejects a handshake that is addressed to another replica or cluster.
type wrongTargetError struct{ reason string }

func (e *wrongTargetError) Error() string { return e.reason }

func wrongTarget(format string, args ...any) error {
	return &wrongTargetError{fmt.Sprintf(format, args...)}
}

// isAbsentAt reports whether the error of a dial proves that the replica is not listening at the
// dialed address.
func isAbsentAt(err error) bool {
	return platform.IsRefused(err) || errors.As(err, new(*wrongTargetError))
}

// IsRejected reports whether a dial failed because one side rejected the other in the handshake.
// IsRejected also matches on the error's text, because hashicorp/raft does not always wrap errors.
func IsRejected(err error) bool {
	return errors.As(err, new(*historyError)) || (err != nil && strings.Contains(err.Error(), rejectedPrefix))
}
