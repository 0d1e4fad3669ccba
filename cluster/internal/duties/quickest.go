package duties

import (
	"math"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// minSpeedup is how many times faster another voter must commit to justify an election.
const minSpeedup = 3

// never is the estimated duration of a commit that cannot succeed.
const never time.Duration = math.MaxInt64

// commits estimates how long a commit would take if the sender of this reachAnswer were the leader.
// The followers argument lists the other voters, and the answers argument supplies their disk
// latencies. If the sender reaches too few followers for a quorum, the result is the constant named
// never, which is the maximum duration.
//
// The leader writes an entry to disk before sending it. The entry is committed once enough
// followers have written it too.
func (a reachAnswer) commits(followers []string, answers map[string]reachAnswer) time.Duration {
	var acks []int64
	for _, id := range followers {
		if trip, known := a.TripsMS[id]; known {
			acks = append(acks, trip+answers[id].WriteMS)
		}
	}
	slices.Sort(acks)
	need := (len(followers) + 1) / 2
	switch {
	case need == 0:
		return time.Duration(a.WriteMS) * time.Millisecond
	case len(acks) < need:
		return never
	}
	return time.Duration(a.WriteMS+acks[need-1]) * time.Millisecond
}

// quickest returns the voter that should replace a slow leader. The voter must be able to commit
// minSpeedup times faster than the leader. The estimate leaves out the current leader's
// acknowledgments, for two reasons: the leader's disk may hang, and the leader may withhold its
// vote because it has a longer log. The voter must also be within healthyLag entries of lastIndex,
// the end of the leader's log. The mine argument describes the leader, and the others argument
// lists all other voters.
func quickest(
	mine reachAnswer,
	others []string,
	answers map[string]reachAnswer,
	lastIndex uint64,
) (best string, ok bool) {
	now := mine.commits(others, answers)
	least := now / minSpeedup
	if now < storage.SlowWrite {
		return "", false
	}
	for _, id := range slices.Sorted(slices.Values(others)) {
		a, answered := answers[id]
		if !answered || a.TripsMS == nil || a.LastIndex+healthyLag < lastIndex {
			continue
		}
		// The empty ID stands for the leader, which is assumed not to respond.
		rest := append(slices.DeleteFunc(slices.Clone(others), func(o string) bool { return o == id }), "")
		if takes := a.commits(rest, answers); takes < least || takes == least && !ok {
			best, ok, least = id, true, takes
		}
	}
	return best, ok
}
