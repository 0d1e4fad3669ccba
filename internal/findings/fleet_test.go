package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestOverlayWithNsqdsThatKnowOneReplica(t *testing.T) {
	f := threeVoters()
	f.Registry.Sole = []SoleNsqd{
		{Name: "n1:4150", Replica: "r2", Since: now.Add(-connectedBy)},
		{Name: "n2:4150", Replica: "r2", Since: now.Add(-time.Second)},
	}
	wantFindings(t, f)
	f.report(1, func(r *Report) { r.WithoutQuorum = api.WithoutQuorumOverlay })
	wantFindings(t, f, "warning overlay_unsafe r2|1 nsqd is|n1:4150|-without-quorum=serve")
	f.lose(2, "gone")
	wantFindings(t, f, "replica_down")
}

func TestClientsThatKeepGetting401(t *testing.T) {
	f := threeVoters()
	for i := range 3 {
		wantFindings(t, f)
		f.report(i, func(r *Report) { r.Unauthorized = []UnauthorizedClient{{Address: "10.0.0.9", Count: 1}} })
	}
	wantFindings(t, f, "warning clients_unauthorized r1,r2,r3|10.0.0.9|auth_secret")
}

func TestDeniedNsqds(t *testing.T) {
	f := threeVoters()
	for i := range 2 {
		f.report(i, func(r *Report) { r.DeniedNsqds = []string{"n1:4150 (connected from 2001:db8::5)"} })
	}
	wantFindings(t, f, "warning nsqd_unauthorized r1,r2|include n1:4150 (connected from 2001:db8::5)|IPv6")
	if got := Abridge(slices.Repeat([]string{strings.Repeat("x", 1000)}, 1000)); len(strings.Join(got, "")) > 1000 {
		t.Errorf("a report would hold %q", got)
	}
}

func TestExpiringAuthEntries(t *testing.T) {
	f := threeVoters()
	f.report(0, func(r *Report) { r.ExpiringCredentials = []string{"ci at noon"} })
	wantFindings(t, f, "note auth_expiring r1|ci at noon")
	f.report(1, func(r *Report) { r.ExpiringNetworks = []string{"nsqds at noon"} })
	wantFindings(t, f, "warning auth_expiring r2|nsqds at noon", "note auth_expiring r1|ci at noon")
}

func TestUncoveredBroadcastAddress(t *testing.T) {
	f := threeVoters()
	f.report(1, func(r *Report) { r.UncoveredAddress = "r2.example.com" })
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
	f.report(7, func(r *Report) { r.UptimeMS = 1000 })
	wantFindings(t, f)
}
