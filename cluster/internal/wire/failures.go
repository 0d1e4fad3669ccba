package wire

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// failureOf returns what the error of a call says of the other replica. Replicas tell each other
// the reason of a refusal only as text.
func failureOf(err error) peers.Failure {
	return peers.Failure{Err: err, Absent: IsAbsent(err), Why: whyRefused(err)}
}

// whyRefused returns the reason for a failed call, as in findings.Report.
func whyRefused(err error) string {
	var secure *errTLS
	switch {
	case errors.As(err, &secure):
		return secure.kind
	case err != nil && strings.Contains(err.Error(), unproved):
		return findings.KeyMismatch
	}
	return findings.Silent
}

// errAbsent means that the replica does not listen at any of its known addresses.
type errAbsent struct{ error }

// Unwrap returns the error of the dial.
func (e errAbsent) Unwrap() error { return e.error }

// IsAbsent reports whether a call failed because the replica does not listen at any of its known addresses.
func IsAbsent(err error) bool {
	var absent errAbsent
	return errors.As(err, &absent)
}

// IsTimeout reports whether a call of Raft ran into its deadline. It also looks at the text of the error,
// because the library's decoder may drop the type.
func IsTimeout(err error) bool {
	deadline := os.ErrDeadlineExceeded
	return err != nil && (errors.Is(err, deadline) || strings.Contains(err.Error(), deadline.Error()))
}

// errAnother refuses a greeting that is meant for another replica or cluster.
type errAnother struct{ reason string }

// Error returns the reason.
func (e *errAnother) Error() string { return e.reason }

// refuseTarget returns an errAnother with a formatted reason.
func refuseTarget(format string, args ...any) error {
	return &errAnother{fmt.Sprintf(format, args...)}
}

// isNotThere reports whether a dial failed because the replica does not listen at that address.
func isNotThere(err error) bool {
	var another *errAnother
	return platform.IsRefused(err) || errors.As(err, &another)
}
