package findings

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestSoleVoter(t *testing.T) {
	expect := func(f *Facts, member, n int) { f.report(member, func(r *diag.Report) { r.BootstrapExpect = n }) }
	for name, c := range map[string]struct {
		change func(*Facts)
		want   []string
	}{
		"it expects two": {func(*Facts) {},
			[]string{"warning number_of_voters|r1 has -bootstrap-expect=2|step 5|`-bootstrap-expect=1`"}},
		"it is standalone":     {func(f *Facts) { expect(f, 0, 1) }, nil},
		"it may only join":     {func(f *Facts) { expect(f, 0, 0) }, nil},
		"it was never alone":   {func(f *Facts) { f.SoleVoterSince = time.Time{} }, nil},
		"it has just formed":   {func(f *Facts) { f.SoleVoterSince = now.Add(-59 * time.Second) }, nil},
		"another catches up":   {func(f *Facts) { f.join("r2", string(api.RoleJoining)) }, nil},
		"it is being migrated": {func(f *Facts) { f.Status.Replaces = []string{"r2:4161"} }, []string{"note"}},
		"only its reader expects more": {func(f *Facts) {
			f.join("r2", "reader")
			expect(f, 0, 1)
			expect(f, 1, 3)
		}, nil},
		"it has just got two more": {func(f *Facts) {
			f.join("r2", "voter")
			f.join("r3", "voter")
		}, nil},
		"it has formed a separate cluster": {func(f *Facts) {
			f.join("r2", string(api.RoleNone)).Health = api.HealthOtherCluster
			f.Status.WaitingFor = "r2 is in another cluster"
		}, []string{"problem no_cluster"}},
		"an unrelated cluster has an address in -join": {func(f *Facts) {
			f.join("r2", string(api.RoleNone)).Health = api.HealthOtherCluster
		}, []string{"warning number_of_voters", "note no_cluster"}},
		"the brain is split": {func(f *Facts) {
			f.report(0, func(r *diag.Report) { r.Strays = []diag.Stray{{ID: "2", Name: "r2"}} })
		}, []string{"split_brain"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := threeVoters()
			f.Status.Members, f.Links = f.Status.Members[:1], nil
			f.SoleVoterSince = now.Add(-time.Minute)
			expect(&f, 0, 2)
			c.change(&f)
			wantFindings(t, f, c.want...)
		})
	}
}
