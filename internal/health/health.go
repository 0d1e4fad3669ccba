// Package health decides whether a replica is healthy. Assess is the only place that does so.
//
// Each caller gathers the Facts that it can know. The status takes them from the reports of all
// replicas, lookupctl from a status, and the leader from the responses to its own calls. Apart from
// Responds, a fact that a caller cannot know keeps its zero value, which stands for no fault.
//
// The leader's verdict is therefore first-hand: it includes no findings, and may be milder than the one
// in the status. Findings rest on relayed reports that can be seconds old, and a transfer or a change of
// membership is often their cure, so they must not forbid one.
package health

import (
	"fmt"
	"time"
)

const (
	// FarBehind is the lag, in log entries, at which a replica no longer counts as caught up.
	FarBehind = 1000
	// SlowWrite is the write latency at which a disk counts as slow. Every change waits for the leader's
	// disk, so another voter should lead if it can. The replica still counts toward a quorum.
	SlowWrite = 200 * time.Millisecond
	// HangingWrite is the write latency at which a replica cannot lead. Votes and a new leader's first
	// entry must be written to disk, so it needs seconds to win an election, if it can win at all.
	HangingWrite = time.Second
)

// Overdue is the value of Verdict.CannotLead for a replica that has just stopped responding.
const Overdue = "has just stopped responding"

// Facts is what is known about one replica.
type Facts struct {
	Responds bool
	// Overdue is true if the latest calls got no response, but it is too early to report that.
	Overdue bool
	// Unready is the reason why the replica is not ready, or "".
	Unready string
	// Lag is the number of log entries that the replica lacks.
	Lag       uint64
	WriteTime time.Duration
	// DiskFault is true if the disk is full, has failed or has stopped completing writes.
	DiskFault bool
	// CannotCommit is true if the replica's changes do not commit although the cluster has a leader.
	CannotCommit bool
	RestartLoop  bool
	// Problem names any other fault that makes the replica unfit for a quorum, or is "".
	Problem string
	// RestartProblem names what would keep the replica from rejoining after a restart, or is "".
	RestartProblem string
}

// Verdict is the assessment of one replica.
type Verdict struct {
	Responds bool
	CaughtUp bool
	// DiskWorks is true if the disk takes writes, however slowly.
	DiskWorks bool
	DiskSlow  bool
	// CannotLead is the reason why the replica could not win an election in time and then commit, or ""
	// if it could. Only a voter that can lead is counted on when another one is to stop.
	CannotLead string
	// CannotRestart is the reason why the replica would not rejoin after a restart, or "".
	CannotRestart string
}

// Assess returns the verdict on a replica.
func Assess(f Facts) Verdict {
	v := Verdict{
		Responds:      f.Responds && !f.Overdue,
		CaughtUp:      f.Lag < FarBehind,
		DiskWorks:     !f.DiskFault,
		DiskSlow:      f.WriteTime >= SlowWrite,
		CannotRestart: f.RestartProblem,
	}
	switch {
	case f.Unready != "":
		v.CannotLead = f.Unready
	case !f.Responds:
		v.CannotLead = "does not answer"
	case f.Overdue:
		v.CannotLead = Overdue
	case !v.CaughtUp:
		v.CannotLead = fmt.Sprintf("lacks %d log entries", f.Lag)
	case f.DiskFault:
		v.CannotLead = "its disk takes no writes"
	case f.WriteTime >= HangingWrite:
		v.CannotLead = fmt.Sprintf("a write to its disk takes %s", f.WriteTime)
	case f.RestartLoop:
		v.CannotLead = "keeps restarting"
	case f.CannotCommit:
		v.CannotLead = "its changes do not commit"
	default:
		v.CannotLead = f.Problem
	}
	return v
}

// Stores reports whether the replica can store an entry, which is all that a commit needs of it. A
// change of membership asks no more than that, because it is how a degraded cluster gets repaired.
func (v Verdict) Stores() bool { return v.Responds && v.DiskWorks }

// KeepsUp reports whether the replica can store an entry without first fetching many older ones.
func (v Verdict) KeepsUp() bool { return v.Stores() && v.CaughtUp }

// Lag returns how many entries a log that ends at index lacks of one that ends at newest.
func Lag(index, newest uint64) uint64 { return newest - min(index, newest) }
