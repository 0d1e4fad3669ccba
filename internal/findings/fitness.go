package findings

import (
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

const (
	// HangingWrite is the write latency at which a disk counts as hanging. A replica reports a
	// hanging disk after two writes this slow, or after a single write that takes three times as
	// long. Votes and a new leader's first entry must be written to disk, so such a replica needs
	// seconds to win an election, if it can win at all.
	HangingWrite = time.Second
	// FarBehind is the lag, in log entries, at which a voter is too far behind to be counted on for
	// a quorum when another voter stops.
	FarBehind = 1000
	// Overdue is the value of Fitness.CannotLead for a replica that has just stopped responding. It
	// is too early to report a finding about that replica, but it must not be counted on when
	// deciding whether another replica can be stopped safely.
	Overdue = "has just stopped responding"
)

// CannotLead returns the reason why a voter could not win an election in time, or "" if it could.
// Such a voter is not counted when checking that a quorum would remain after another voter stops.
func CannotLead(m api.Member) string {
	switch {
	case m.Health != "" && m.Health != api.HealthHealthy:
		return string(m.Health)
	case !m.Alive:
		return "does not answer"
	case m.CannotLead == Overdue:
		return Overdue
	case m.Lag >= FarBehind:
		return fmt.Sprintf("lacks %d log entries", m.Lag)
	case millis(m.WriteMS) >= HangingWrite:
		return fmt.Sprintf("a write to its disk takes %s", millis(m.WriteMS))
	}
	return ""
}
