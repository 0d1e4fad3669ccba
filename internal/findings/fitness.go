package findings

import (
	"cmp"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/health"
)

// factsOf returns what a status says about one of its members, findings included.
func factsOf(s *api.Status, m api.Member) health.Facts {
	facts := health.Facts{
		Responds:       m.Alive,
		Lag:            m.Lag,
		WriteTime:      millis(m.WriteMS),
		Problem:        m.CannotLead,
		RestartProblem: m.CannotRestart,
	}
	if m.Health != api.HealthHealthy {
		facts.Unready = string(m.Health)
	}
	for _, f := range s.Findings {
		// A replica outside the cluster may have the name of the member that a finding is about.
		if m.Role != api.RoleNone && slices.Contains(f.Where, m.Name) {
			addEffect(&facts, f)
		}
	}
	return facts
}

// addEffect adds a finding about a replica to its facts. It uses only the headline, which names no file
// or client.
func addEffect(facts *health.Facts, f api.Finding) {
	if f.Severity != api.Problem {
		return
	}
	headline, _ := Headline(f.What)
	if diag.MakesUnfit(f) {
		facts.Problem = cmp.Or(facts.Problem, headline)
	}
	if diag.PreventsRejoin(f) {
		facts.RestartProblem = cmp.Or(facts.RestartProblem, headline)
	}
}

// verdictOf returns the verdict on a member of a status.
func verdictOf(s *api.Status, m api.Member) health.Verdict { return health.Assess(factsOf(s, m)) }

// assess sets the verdict on each member of the status, and the voting that follows from them. It adds
// the facts that only a replica has.
func (f *Facts) assess() {
	leaderless := leaderOf(&f.Status) == ""
	for i := range f.Status.Members {
		m := &f.Status.Members[i]
		m.CannotLead, m.CannotRestart = "", ""
		facts, report := factsOf(&f.Status, *m), f.Reports[m.ID]
		facts.Overdue = f.Overdue[m.ID]
		facts.DiskFault = report.HasDiskFault()
		facts.CannotCommit = hasCommitTrouble(*f, *m)
		_, facts.RestartLoop = restartLoopOf(*f, m.ID)
		// A condition counts even if another finding explains it, and so hides it.
		for _, c := range report.Conditions {
			if slices.ContainsFunc(f.Status.Members, c.IsAboutLinkTo) {
				continue
			}
			what := nameReplicas(c.What, []string{m.Name})
			addEffect(&facts, api.Finding{Kind: c.Kind, Severity: c.Severity, What: what})
		}
		// A voter that is unready or behind only because there is no leader could still win the election.
		if leaderless && m.Role.Votes() && report.Fault == diag.NoLeader {
			facts.Unready, facts.Lag = "", 0
		}
		verdict := health.Assess(facts)
		m.CannotLead, m.CannotRestart = verdict.CannotLead, verdict.CannotRestart
	}
	f.Status.Voting = votingOf(*f)
}

// hasCommitTrouble reports whether a replica reports slow or failing commits although the cluster has a leader.
// Such a replica may well respond, and may even be ready.
func hasCommitTrouble(f Facts, m api.Member) bool {
	r := f.Reports[m.ID]
	return leaderOf(&f.Status) != "" && (missesLeader(f, m) || r.Overlay || millis(r.Commit.PendingMS) >= commitGrace)
}

// missesLeader reports whether m is this replica, and has not heard from a leader for longer than an
// election takes.
func missesLeader(f Facts, m api.Member) bool {
	return m.ID == f.Status.ID && f.Status.Leader == "" && millis(f.Status.LeaderlessMS) >= electionGrace
}
