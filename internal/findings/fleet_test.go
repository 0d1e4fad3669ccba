package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestOverlayWithNsqdsThatKnowOneReplica(t *testing.T) {
	f := threeVoters()
	f.Registry.Sole = []SoleNsqd{
		{Name: "n1:4150", Replica: "r2", Since: now.Add(-connectedBy)},
		{Name: "n2:4150", Replica: "r2", Since: now.Add(-time.Second)},
	}
	wantFindings(t, f)
	f.report(1, func(r *diag.Report) { r.WithoutQuorum = api.WithoutQuorumOverlay })
	wantFindings(t, f, "warning overlay_unsafe r2|1 nsqd is|n1:4150|-without-quorum=serve")
	f.report(1, func(r *diag.Report) { r.WithoutQuorum, r.Partial = api.WithoutQuorumAuto, true })
	wantFindings(t, f)
	f.report(1, func(r *diag.Report) { r.Partial = false })
	wantFindings(t, f, "warning overlay_unsafe r2")
	f.lose(2, "gone")
	wantFindings(t, f, "replica_down")
}

// The cluster has grown from r1, which is still in serve mode and has the only nsqd.
func TestVotersInOverlayModeWithoutNsqds(t *testing.T) {
	const r2, r3 = "warning not_enrolled r2|`lookupctl enroll --all --keep`|flags|=serve", "warning not_enrolled r3"
	setMode := func(f *Facts, mode api.WithoutQuorum, members ...int) {
		for _, i := range members {
			f.report(i, func(r *diag.Report) { r.WithoutQuorum = mode })
		}
	}
	nsqdOnR2 := func(f *Facts) {
		f.Registry.Sole = append(f.Registry.Sole, SoleNsqd{Name: "n2:4150", Replica: "r2"})
		f.Registry.Vacant = []string{"r3"}
	}
	for name, c := range map[string]struct {
		change func(*Facts)
		want   []string
	}{
		"nothing else":          {func(*Facts) {}, []string{r2, r3}},
		"no nsqds":              {func(f *Facts) { f.Registry.Sole = nil }, nil},
		"a recent start":        {func(f *Facts) { f.Registry.Sole[0].Since = now.Add(-59 * time.Second) }, nil},
		"behind a balancer":     {func(f *Facts) { setMode(f, api.WithoutQuorumServe, 1, 2) }, nil},
		"r2 has another nsqd":   {func(f *Facts) { f.Registry.Vacant = []string{"r3"} }, []string{r3}},
		"a migration":           {func(f *Facts) { f.Status.Replaces = []string{"old:4161"} }, []string{"note"}},
		"a voter is down":       {func(f *Facts) { f.lose(2, "gone") }, []string{"replica_down"}},
		"the overlay is unsafe": {nsqdOnR2, []string{"overlay_unsafe"}},
		"a reader and a replica that is catching up": {func(f *Facts) {
			f.join("r4", "reader")
			f.join("r5", string(api.RoleJoining))
			setMode(f, api.WithoutQuorumOverlay, 3, 4)
			f.Registry.Vacant = []string{"r4", "r5"}
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			f := threeVoters()
			setMode(&f, api.WithoutQuorumOverlay, 1, 2)
			f.Registry.Sole = []SoleNsqd{{Name: "n1:4150", Replica: "r1", Since: now.Add(-time.Minute)}}
			f.Registry.Vacant = []string{"r2", "r3"}
			c.change(&f)
			wantFindings(t, f, c.want...)
		})
	}
}

func TestClientsThatKeepGetting401(t *testing.T) {
	f := threeVoters()
	for i := range 3 {
		wantFindings(t, f)
		f.report(i, func(r *diag.Report) {
			r.Unauthorized = []diag.UnauthorizedClient{{Address: "10.0.0.9", Count: 1}}
		})
	}
	wantFindings(t, f, "warning clients_unauthorized r1,r2,r3|10.0.0.9|auth_secret|anonymous")
}

func TestAbridgeBoundsAReport(t *testing.T) {
	if got := Abridge(slices.Repeat([]string{strings.Repeat("x", 1000)}, 1000)); len(strings.Join(got, "")) > 1000 {
		t.Errorf("a report would hold %q", got)
	}
}

func TestExpiringAuthEntries(t *testing.T) {
	f := threeVoters()
	f.report(0, func(r *diag.Report) { r.ExpiringCredentials = []string{"ci at noon"} })
	wantFindings(t, f, "note auth_expiring r1|ci at noon")
	f.report(1, func(r *diag.Report) { r.ExpiringNetworks = []string{"nsqds at noon"} })
	wantFindings(t, f, "warning auth_expiring r2|nsqds at noon", "note auth_expiring r1|ci at noon")
}

func TestUncoveredBroadcastAddress(t *testing.T) {
	f := threeVoters()
	f.report(1, func(r *diag.Report) { r.UncoveredAddress = "r2.example.com" })
	wantFindings(t, f, "warning wrong_address r2|r2.example.com|-tls-exempt-nsqd")
	if s := Diagnose(f); s.Voting.Able != 3 || s.Members[1].CannotRestart != "" {
		t.Errorf("the finding blocks the restart that cures it: %+v, %q", s.Voting, s.Members[1].CannotRestart)
	}
}

func TestReplacedReadersRaiseNoAlarm(t *testing.T) {
	f := threeVoters()
	for i := 3; i < 8; i++ {
		f.join(fmt.Sprint("r", i+1), "reader").Addresses = api.Addresses{
			HTTP:    "pod:4161",
			Cluster: "pod:4162",
			Gossip:  "pod:4163",
		}
		if i < 7 {
			f.lose(i, "gone")
		}
	}
	wantFindings(t, f)

	f.Status.Members[7].Addresses = api.Addresses{Cluster: "other:4162"}
	wantFindings(t, f, "warning replica_down r4,r5,r6,r7")
	f.report(7, func(r *diag.Report) { r.UptimeMS = 1000 })
	wantFindings(t, f)
}
