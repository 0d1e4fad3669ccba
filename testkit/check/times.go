package check

import (
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// recovering is how long a fault may still affect replicas after it has ended. Invariant i11
// enforces this bound.
const recovering = 5 * time.Second

// longestWhile returns the longest continuous period between the two moments in which a condition
// is true. The condition receives the faults that are in effect at each moment.
func longestWhile(run *history.Run, from, to history.Moment, holds func(near []history.Fault) bool) time.Duration {
	moments := []history.Moment{from}
	for _, f := range run.Faults {
		for _, at := range []history.Moment{f.Start, f.End + recovering} {
			if from < at && at < to {
				moments = append(moments, at)
			}
		}
	}
	slices.Sort(moments)
	var longest, length time.Duration
	for i, at := range moments {
		next := to
		if i+1 < len(moments) {
			next = moments[i+1]
		}
		length += next - at
		if !holds(effective(run, at)) {
			length = 0
		}
		longest = max(longest, length)
	}
	return longest
}

// effective returns the faults that are in effect at a moment, including their recovery time.
func effective(run *history.Run, at history.Moment) []history.Fault {
	return slices.DeleteFunc(slices.Clone(run.Faults), func(f history.Fault) bool {
		return at < f.Start || f.End > 0 && at >= f.End+recovering
	})
}

// touches reports whether a fault affects the named replica or nsqd. A fault that lists no names
// may affect any replica or nsqd.
func touches(f history.Fault, name string) bool {
	return len(f.Replicas) == 0 || slices.Contains(f.Replicas, name)
}

func anyTouches(faults []history.Fault, name string) bool {
	return slices.ContainsFunc(faults, func(f history.Fault) bool { return touches(f, name) })
}

// touched reports whether a fault affected a replica between two moments or shortly before.
func touched(run *history.Run, replica string, from, to history.Moment) bool {
	const shortly = 2 * time.Second
	return slices.ContainsFunc(run.Faults, func(f history.Fault) bool {
		return touches(f, replica) && f.Start <= to && (f.End == 0 || f.End+shortly >= from)
	})
}

// unpausedTime returns the time between two moments for which a replica was not paused.
func unpausedTime(run *history.Run, replica string, from, to history.Moment) time.Duration {
	length := to - from
	for _, p := range run.Pauses {
		if p.Replica == replica {
			length -= max(0, min(p.End, to)-max(p.Start, from))
		}
	}
	return length
}
