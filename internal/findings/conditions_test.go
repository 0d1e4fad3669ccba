package findings

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestConditionBecomesAFinding(t *testing.T) {
	var conditions diag.Conditions
	conditions.Set(diag.Condition{
		Kind:      "from_a_later_release",
		Severity:  api.Problem,
		What:      diag.Replica + " is on fire",
		Why:       "it is hot",
		Do:        "on " + diag.Replica + ": `true`",
		RootCause: true,
	})
	f := threeVoters()
	f.fail(1, diag.NotReady, "is stopping")
	f.report(1, func(r *diag.Report) { r.Conditions = conditions.Active() })
	found := Diagnose(f).Findings
	if len(found) != 1 || found[0].What != "r2 is on fire" || found[0].Do != "on r2: `true`" {
		t.Errorf("findings: %+v", found)
	}
}

func TestNoteDoesNotAffectTheSummary(t *testing.T) {
	f := threeVoters()
	f.report(0, func(r *diag.Report) { r.Conditions = []diag.Condition{{Kind: "a", Severity: api.Note}} })
	f.Status = Diagnose(f)
	if sum := Summarize(&f.Status); len(f.Status.Findings) != 1 || sum.Severity != "" || sum.Title != "All is well" {
		t.Errorf("summary %+v of %+v", sum, f.Status.Findings)
	}
	f.lose(2, "gone")
	if found := Diagnose(f).Findings; len(found) != 2 || found[1].Severity != api.Note {
		t.Errorf("the note is not last: %+v", found)
	}
}
