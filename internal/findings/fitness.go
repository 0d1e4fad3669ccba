package findings

import (
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

const (
	// HangingWrite is what a write takes on a disk that hangs: two writes take that long, or one
	// takes three times as long. A vote and the first entry of a leader are such writes, so an
	// election takes seconds there, or fails.
	HangingWrite = time.Second
	// FarBehind is the number of missing log entries from which on a voter is no replacement for another.
	FarBehind = 1000
)

// CannotLead returns why a voter could not win an election in time, "" if it could. Such a voter
// does not count when another one is to be stopped.
func CannotLead(m api.Member) string {
	switch {
	case m.Health != "" && m.Health != api.HealthHealthy:
		return string(m.Health)
	case !m.Alive:
		return "does not answer"
	case m.Lag >= FarBehind:
		return fmt.Sprintf("lacks %d log entries", m.Lag)
	case time.Duration(m.WriteMS)*time.Millisecond >= HangingWrite:
		return fmt.Sprintf("a write to its disk takes %s", time.Duration(m.WriteMS)*time.Millisecond)
	}
	return ""
}
