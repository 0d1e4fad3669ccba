package findings

import (
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// A finding counts against the replica that has the fault, and only as far as the fault goes.
func TestFindingsAffectTheRightReplica(t *testing.T) {
	linkTo := func(id string) func(*diag.Report) {
		return func(r *diag.Report) {
			r.Conditions = []diag.Condition{
				{Kind: diag.ReplicationStalled, Severity: api.Problem, Subject: id, What: "lost"},
			}
		}
	}
	for name, c := range map[string]struct {
		change                    func(*Facts)
		cannotLead, cannotRestart []string
	}{
		"the leader's entries do not reach a voter": {
			change:     func(f *Facts) { f.report(0, linkTo("3")) },
			cannotLead: []string{"r3"},
		},
		"one cluster certificate and another replica's client certificate have expired": {
			change: func(f *Facts) {
				f.Status.Members[2].ClusterTLS.Until = now.Add(-time.Hour)
				f.report(1, func(r *diag.Report) { r.HTTPUntil = now.Add(-time.Hour) })
			},
			cannotLead:    []string{"r3"},
			cannotRestart: []string{"r3"},
		},
		"a replica trusts the wrong CA, which a restart may cure": {
			change: func(f *Facts) {
				f.rejectBoth(diag.Certificate, 2, 0)
				f.rejectBoth(diag.Certificate, 2, 1)
			},
			cannotLead: []string{"r3"},
		},
	} {
		f := threeVoters()
		c.change(&f)
		var cannotLead, cannotRestart []string
		for _, m := range Diagnose(f).Members {
			if m.CannotLead != "" {
				cannotLead = append(cannotLead, m.Name)
			}
			if m.CannotRestart != "" {
				cannotRestart = append(cannotRestart, m.Name)
			}
		}
		if !slices.Equal(cannotLead, c.cannotLead) || !slices.Equal(cannotRestart, c.cannotRestart) {
			t.Errorf("%s: %q cannot lead and %q cannot restart, want %q and %q",
				name, cannotLead, cannotRestart, c.cannotLead, c.cannotRestart)
		}
	}
}
