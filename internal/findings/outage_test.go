package findings

import (
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/health"
)

// A voter that would fail to start still serves, and can be replaced or counted on.
func TestCannotRestartForbidsOnlyItsOwnRestart(t *testing.T) {
	f := threeVoters()
	f.report(1, func(r *diag.Report) {
		r.Conditions = []diag.Condition{
			{Kind: diag.RestartBlocked, Severity: api.Problem, What: diag.Replica + " will fail"},
		}
	})
	s := Diagnose(f)
	for outage, safe := range map[Outage]bool{{Restart: "r2"}: false, {Restart: "r3"}: true, {LostVoters: 1}: true} {
		if reasons := WhyUnsafe(&s, outage); safe != (reasons == nil) {
			t.Errorf("%+v: safe is %t, but the reasons are %q", outage, safe, reasons)
		}
	}
}

func TestRefusalGivesTheIDOfAVoterWithoutAName(t *testing.T) {
	f := threeVoters()
	f.lose(2, "gone")
	f.Status.Members[2].Name = ""
	s := Diagnose(f)
	if reasons := WhyUnsafe(&s, Outage{Restart: "r2"}); !strings.Contains(strings.Join(reasons, "\n"), "(3: ") {
		t.Errorf("the reasons are %q", reasons)
	}
}

// Whatever links between four voters are cut, a voter may stop exactly if one of the others still reaches
// both of the rest. That holds whether or not the voter is fit itself, and the fault tolerance never
// promises more.
func TestOutagesAgreeOnPartitions(t *testing.T) {
	links := [][]int{{0, 1}, {0, 2}, {0, 3}, {1, 2}, {1, 3}, {2, 3}}
	for cuts := range 1 << len(links) {
		for _, writeMS := range []int64{2, health.HangingWrite.Milliseconds()} {
			f := threeVoters()
			f.join("r4", "voter").WriteMS = writeMS
			linksLeft := 0
			for i, link := range links {
				if cuts&(1<<i) != 0 {
					f.rejectBoth(diag.Partition, link[0], link[1])
				} else if !slices.Contains(link, 3) {
					linksLeft++
				}
			}
			s := Diagnose(f)
			reasons := WhyUnsafe(&s, Outage{Restart: "r4"})
			if safe := linksLeft >= 2; safe != (reasons == nil) {
				t.Errorf("cuts %06b, writes of %d ms: safe is %t, but the reasons are %q", cuts, writeMS, safe, reasons)
			}
			if reasons != nil && WhyUnsafe(&s, Outage{LostVoters: 1}) == nil {
				t.Errorf("cuts %06b, writes of %d ms: any voter may fail, but not r4: %q", cuts, writeMS, reasons)
			}
		}
	}
}
