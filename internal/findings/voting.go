package findings

import (
	"math/bits"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// mostTried is the number of voters up to which all ways to lose some are tried.
const mostTried = 12

// VotingOf counts the voters, and those that may fail.
//
// Changes go on while one voter reaches a majority, itself included, and all of these are able. So
// a cut link counts too.
func VotingOf(f Facts) api.Voting {
	v, leader := api.Voting{Critical: []string{}}, leaderOf(&f.Status)
	var able []api.Member
	for _, m := range membersOf(&f.Status) {
		if !votes(m) {
			continue
		}
		v.Voters++
		waits := leader == "" && f.Reports[m.ID].Fault == NoLeader // it could lead as well as others
		_, restarting := restartLoopOf(f, m.ID)
		if (CannotLead(m) == "" || waits) && !restarting {
			able = append(able, m)
		}
	}
	v.Able, v.Needed = len(able), v.Voters/2+1
	if v.Voters == 0 {
		return api.Voting{Critical: []string{}}
	}
	if len(able) > mostTried {
		v.MayFail = max(0, v.Able-v.Needed)
		return v
	}
	reach := reachOf(f, able)
	all := uint(1)<<len(able) - 1
	for i, m := range able {
		if !works(reach, all&^(1<<i), v.Needed) {
			v.Critical = append(v.Critical, m.Name)
		}
	}
	for lost := 1; lost <= len(able) && survives(reach, len(able), lost, v.Needed); lost++ {
		v.MayFail = lost
	}
	return v
}

// reachOf returns for each voter the set of those that it reaches, itself included.
func reachOf(f Facts, able []api.Member) []uint {
	cut := func(a, b api.Member) bool {
		why := f.Reports[a.ID].Refused[b.ID]
		return why != "" && why != Silent // a replica that hangs is not able for long
	}
	reach := make([]uint, len(able))
	for i, a := range able {
		for k, b := range able {
			if !cut(a, b) && !cut(b, a) {
				reach[i] |= 1 << k
			}
		}
	}
	return reach
}

// works reports whether one of the voters in a set reaches as many of them as are needed.
func works(reach []uint, set uint, needed int) bool {
	for i, reached := range reach {
		if set&(1<<i) != 0 && bits.OnesCount(reached&set) >= needed {
			return true
		}
	}
	return false
}

// survives reports whether n voters still work after the loss of any so many.
func survives(reach []uint, n, lost, needed int) bool {
	for set := range uint(1) << n {
		if bits.OnesCount(set) == n-lost && !works(reach, set, needed) {
			return false
		}
	}
	return true
}

// effect says what the cluster can do now, as a part of a sentence.
func (j *judge) effect() string {
	v := j.voting
	switch {
	case j.leader == "" && v.Able < v.Needed && j.mayBeCutOff():
		return "no changes can be made at " + j.Status.Name + ", " + lookupState(&j.Status) +
			"; the others may go on without it"
	case j.leader == "" && v.Able < v.Needed:
		return "changes are stopped, because they need " + Count(v.Needed, "voter") + "; " + lookupState(&j.Status)
	case v.MayFail == 0:
		return "the cluster goes on, but changes stop when one more voter fails"
	}
	return "the cluster goes on, and " + Count(v.MayFail, "more voter") + " may fail"
}

// mayBeCutOff reports whether enough other voters may live that do not answer this replica.
func (j *judge) mayBeCutOff() bool {
	silent := 0
	for _, m := range j.members {
		if votes(m) && j.Reports[j.Status.ID].Refused[m.ID] != "" {
			silent++
		}
	}
	return silent >= j.voting.Needed
}
