package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// Outage is what an operator intends to stop. At most one field is set.
type Outage struct {
	// Restart is the name of a member that is to stop and come back.
	Restart string
	// LostVoters is a number of voters, no matter which, that need not come back. Whether they could
	// restart is ignored: replacing a machine is a cure for that, and must not wait for it.
	LostVoters int
	// Nsqlookupd stands for an nsqlookupd that a replica is about to replace.
	Nsqlookupd bool
}

// WhyUnsafe returns the reasons why the cluster cannot afford an outage now, or nil if it can. It reads
// the findings of the status through their rows in the table, so it cannot contradict them.
func WhyUnsafe(s *api.Status, o Outage) (reasons []string) {
	if s.Leader == "" && o != (Outage{}) {
		reasons = append(reasons, "no leader is known")
	}
	switch v := s.Voting; {
	case o.Restart != "":
		reasons = append(reasons, whyNeeded(s, o.Restart)...)
	case o.Nsqlookupd && s.WaitingFor != "":
		reasons = []string{s.Name + " is waiting: " + s.WaitingFor}
	case o.Nsqlookupd:
		// Ignore the voters that are down, because an operator who rolls back a migration stops a voter
		// and starts nsqlookupd in its place.
		_, faults := splitVoters(s, func(m api.Member) bool { return m.Alive })
		reasons = slices.Concat(reasons, StillJoining(s), faults)
	case v.Able < v.Needed || v.MayFail < o.LostVoters:
		reasons = append(reasons, fmt.Sprintf("%d of %d voters are healthy, so the cluster tolerates %s",
			v.Able, v.Voters, Count(v.MayFail, "more failure")))
	}
	return reasons
}

// whyNeeded returns the reasons why a member has to keep running.
func whyNeeded(s *api.Status, name string) (reasons []string) {
	members := membersOf(s)
	i := slices.IndexFunc(members, func(m api.Member) bool { return m.Name == name })
	if i < 0 {
		return nil
	}
	if why := verdictOf(s, members[i]).CannotRestart; why != "" {
		reasons = append(reasons, "it would not work after a restart ("+why+")")
	}
	if !members[i].Role.Votes() {
		return reasons
	}
	fit, faults := splitVoters(s, func(m api.Member) bool { return m.Name != name })
	voters := len(fit) + len(faults) + 1
	switch needed := voters/2 + 1; {
	case voters == 2:
		return append(reasons, strings.Join(append(faults,
			"a cluster of two voters tolerates no restart, because quorum needs both; add a third voter"), "; "))
	case len(fit) < needed:
		return append(reasons, fmt.Sprintf("without it %s %s healthy, but quorum needs %d (%s)",
			Count(len(fit), "voter"), isOrAre(len(fit)), needed,
			cmp.Or(strings.Join(faults, ", "), "it is the only voter")))
	case slices.Contains(s.Voting.Critical, name) || !formQuorum(s, fit, needed):
		return append(reasons, "quorum would be lost, because the other voters cannot reach each other")
	}
	return reasons
}

// splitVoters assesses the selected voters. It returns those that can lead, and the name and fault of
// each other one.
func splitVoters(s *api.Status, selected func(api.Member) bool) (fit []api.Member, faults []string) {
	for _, m := range s.Members {
		if !m.Role.Votes() || !selected(m) {
			continue
		}
		if why := verdictOf(s, m).CannotLead; why != "" {
			faults = append(faults, DisplayName(m)+": "+why)
		} else {
			fit = append(fit, m)
		}
	}
	return fit, faults
}

// formQuorum reports whether the voters can form a quorum in spite of the partitions among the findings.
// Voting.Critical is not enough, because it never lists a voter that is unfit itself.
func formQuorum(s *api.Status, voters []api.Member, quorum int) bool {
	reach := reachability(voters, func(a, b api.Member) bool {
		return slices.ContainsFunc(s.Findings, func(f api.Finding) bool {
			return f.Kind == diag.Partition && slices.Contains(f.Where, a.Name) && slices.Contains(f.Where, b.Name)
		})
	})
	return hasQuorum(reach, 1<<len(voters)-1, quorum)
}

// StillJoining returns a reason for each live replica that is waiting to become a voter.
func StillJoining(s *api.Status) (reasons []string) {
	for _, m := range s.Members {
		if m.Alive && !m.Leaving && m.Health != api.HealthOtherCluster &&
			(m.Role == api.RoleJoining || m.Role == api.RoleNone) {
			reasons = append(reasons, m.Name+" does not vote yet")
		}
	}
	return reasons
}
