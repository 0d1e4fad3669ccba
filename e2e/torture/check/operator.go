package check

import (
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/e2e/torture/history"
)

// invocations finds commands of lookupctl that failed although nothing that they need was broken.
func invocations(run *history.Run) []Violation {
	var found []Violation
	for _, i := range run.Invocations {
		excused := slices.ContainsFunc(run.Faults, func(f history.Fault) bool {
			return f.Start <= i.End && healed(run, f) >= i.Start && (i.Majority || touches(f, i.Replica))
		})
		if i.Failure != "" && !excused {
			found = append(found,
				Violation{"i17", i.Start, fmt.Sprintf("lookupctl %s at %s failed: %s", i.Text, i.Replica, i.Failure)})
		}
	}
	return found
}

// healed returns when a change was committed after a fault.
func healed(run *history.Run, f history.Fault) history.Moment {
	for _, r := range run.Recoveries {
		if !r.Votes && f.End > 0 && r.Start >= f.End {
			return r.Start + r.Took
		}
	}
	return 1<<63 - 1
}
