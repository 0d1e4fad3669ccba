package duties

import (
	"math"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// minSpeedup is how many times as fast another voter has to commit to be worth an election.
const minSpeedup = 3

// never is the time of a commit that is not possible.
const never time.Duration = math.MaxInt64

// commits returns how long a commit takes if the replica of this answer leads, and the given voters
// follow. These are all other voters, or all but one that cannot help. answers has what is known of
// their disks. It returns never if the replica does not reach enough of them.
//
// The leader writes an entry before it sends it. The entry is committed when enough followers have written it too.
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

// quickest returns the voter that should lead instead of a slow leader. It has to commit much
// faster, and without the help of the leader, whose log may be longer and whose disk may hang. It
// may be at most healthyLag entries behind last, the end of the leader's log. mine is the leader's
// own answer, and others has the ids of all other voters. ok is false if there is no such voter.
func quickest(mine reachAnswer, others []string, answers map[string]reachAnswer, last uint64) (best string, ok bool) {
	now := mine.commits(others, answers)
	least := now / minSpeedup
	if now < storage.SlowWrite {
		return "", false
	}
	for _, id := range slices.Sorted(slices.Values(others)) {
		a, answered := answers[id]
		if !answered || a.TripsMS == nil || a.LastIndex+healthyLag < last {
			continue
		}
		// One more that never answers stands for the leader.
		rest := append(slices.DeleteFunc(slices.Clone(others), func(o string) bool { return o == id }), "")
		if takes := a.commits(rest, answers); takes < least || takes == least && !ok {
			best, ok, least = id, true, takes
		}
	}
	return best, ok
}
