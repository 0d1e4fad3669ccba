package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// move is the kind of fault that gives replicas new addresses.
const move = "f8"

// gossipTime is how long after healing a replica may still name the old HTTP address of one that has moved. Raft
// does not carry that address, and verify connects to it.
const gossipTime = 3 * time.Second

// invocations finds lookupctl commands that failed although no fault explains the failure.
func invocations(run *history.Run) []Violation {
	var found []Violation
	for _, i := range run.Invocations {
		excused := slices.ContainsFunc(run.Faults, func(f history.Fault) bool {
			start := i.Start
			if f.Kind == move && i.Text == "verify" {
				start -= gossipTime
			}
			return f.Start <= i.End && healed(run, f) >= start && (i.Majority || touches(f, i.Replica))
		})
		if i.Failure != "" && !excused {
			found = append(found,
				Violation{"i17", i.Start, fmt.Sprintf("lookupctl %s at %s failed: %s", i.Text, i.Replica, i.Failure)})
		}
	}
	return found
}

// healed returns the time of the first successful commit after a fault.
func healed(run *history.Run, f history.Fault) history.Moment {
	for _, r := range run.Recoveries {
		if !r.Votes && f.End > 0 && r.Start >= f.End {
			return r.Start + r.Took
		}
	}
	return 1<<63 - 1
}
