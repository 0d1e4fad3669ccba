package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// wantFindings checks the findings of f in order. Each want lists parts of one finding's severity,
// kind, replicas and text, separated by |.
func wantFindings(t *testing.T, f Facts, want ...string) api.Status {
	t.Helper()
	s := Diagnose(f)
	if len(s.Findings) != len(want) {
		t.Fatalf("findings %+v, want %q", s.Findings, want)
	}
	for i, got := range s.Findings {
		where := strings.Join(got.Where, ",")
		text := strings.Join([]string{string(got.Severity), got.Kind, where, got.What, got.Why, got.Do}, " ")
		for part := range strings.SplitSeq(want[i], "|") {
			if !strings.Contains(text, part) {
				t.Errorf("%q lacks %q", text, part)
			}
		}
		if headline, _, _ := strings.Cut(got.What, ": "); len(headline) >= 80 {
			t.Errorf("headline is too long: %s", headline)
		}
	}
	return s
}

func TestSplitBrainIsReportedByEveryReplica(t *testing.T) {
	f := threeVoters()
	f.report(2, func(r *diag.Report) { r.Strays = []diag.Stray{{ID: "9", Name: "r9"}} })
	s := wantFindings(t, f, "problem split_brain r9|includes r1, run this on r9 ")
	if !strings.HasPrefix(s.Summary.Title, "Split brain") {
		t.Errorf("summary %+v", s.Summary)
	}
}

func TestRecoveredMemberIsNotJustDown(t *testing.T) {
	f := threeVoters()
	f.lose(2, "gone")
	f.report(0, func(r *diag.Report) { r.Strays = []diag.Stray{{ID: "3", Name: "r3"}} })
	sighting := f.join("r4", "none")
	sighting.Name = "r3"
	sighting.Health = api.HealthOtherCluster
	wantFindings(t, f, "problem split_brain r3")
}

func TestRestartLoopIsNotExcusedAsAStart(t *testing.T) {
	f := threeVoters()
	f.report(2, func(r *diag.Report) { r.UptimeMS = 900 })
	f.report(1, func(r *diag.Report) {
		r.RestartLoops = map[string]diag.RestartLoop{"3": {Starts: 50, WithinMS: 60_000}}
	})
	s := wantFindings(t, f, "problem restart_loop r3|50 starts in 1m0s")
	if s.Voting.MayFail != 0 {
		t.Errorf("voting %+v", s.Voting)
	}
}

func TestEmptyVolumes(t *testing.T) {
	f := threeVoters()
	f.leaderless(time.Minute)
	f.fail(0, diag.NoLeader, "has heard no leader for 20s")
	f.lose(1, "gone")
	f.lose(2, "gone")
	f.join("r4", "none").Name = "r2"
	wantFindings(t, f, "r2 restarted without its data|bring back the other voters", "r3 is down")

	f.join("r5", "none").Name = "r3"
	s := wantFindings(t, f, "problem replica_down r2,r3|waiting will not help|`raftlookupd recover -help`")
	if do := s.Findings[0].Do; strings.Contains(do, "systemctl") {
		t.Errorf("the finding advises a restart: %s", do)
	}
}

func TestSummaryStatesWhereLookupsFail(t *testing.T) {
	f := threeVoters()
	f.leaderless(time.Minute)
	f.fail(0, diag.NoLeader, "has not caught up since its start")
	f.Status.Members[0].LookupsFail = true
	f.lose(2, "gone")
	wantTitle := func(want string, findings ...string) {
		t.Helper()
		if s := wantFindings(t, f, findings...); s.Summary.Title != want {
			t.Errorf("title %q, want %q", s.Summary.Title, want)
		}
	}
	wantTitle("No leader: lookups fail on r1", "r3 is down", "no_leader|lookups fail on r1")
	f.lose(1, "gone")
	wantTitle("No quorum: lookups fail", "r2 and r3 are down|lookups fail")
}

func TestFailedHandshakesAreSummedOverReplicas(t *testing.T) {
	f := threeVoters()
	failed := []api.FailedHandshakes{{Address: "10.0.0.9", Cause: "distrusted", Count: 1}}
	f.Status.Members[0].ClientTLS.Failed = failed
	f.Status.Members[1].ClientTLS.Failed = failed
	wantFindings(t, f)
	f.Status.Members[2].ClientTLS.Failed = failed
	wantFindings(t, f, "warning tls_handshakes_failing r1,r2,r3|10.0.0.9 do not trust|SSL_CERT_FILE")
}

func TestRedirectedNsqds(t *testing.T) {
	f := threeVoters()
	f.report(1, func(r *diag.Report) { r.Lacking = 2 })
	f.Status.Members[1].ClientTLS = api.ClientTLS{Enabled: true, Required: true, CertificateRequired: true}
	wantFindings(t, f, "problem nsqd_without_channels r2|redirected to HTTPS|`-tls-required=false`")
}

func TestCertificateWarningLeavesTimeForAutomaticRenewal(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		lifetime, left time.Duration
		want           []string
	}{
		{lifetime: 90 * day, left: 29 * day},
		{lifetime: 90 * day, left: 14 * day},
		{lifetime: day, left: 7 * time.Hour},
		{lifetime: 90 * day, left: 11 * day, want: []string{"warning certificate r1"}},
		{lifetime: 365 * day, left: 29 * day, want: []string{"warning certificate r1"}},
	} {
		until := now.Add(c.left)
		forClients, forReplicas := threeVoters(), threeVoters()
		forClients.report(0, func(r *diag.Report) {
			r.HTTPFrom = until.Add(-c.lifetime)
			r.HTTPUntil = until
		})
		forReplicas.report(0, func(r *diag.Report) { r.ClusterFrom = until.Add(-c.lifetime) })
		forReplicas.Status.Members[0].ClusterTLS.Until = until
		wantFindings(t, forClients, c.want...)
		wantFindings(t, forReplicas, c.want...)
	}
}

// Certificates that were issued together expire together, and no clock is to blame for that.
func TestExpiredCertificatesAreNotBlamedOnTheClock(t *testing.T) {
	f := threeVoters()
	f.validUntil(now.Add(-time.Hour))
	f.reject(0, diag.Expired, 1, 2)
	f.lose(1, "gone")
	f.lose(2, "gone")
	f.leaderless(time.Minute)
	wantFindings(t, f, "problem certificate r1,r2,r3|3 TLS certificates have expired|`lookupctl tls renew`")

	f.Status.Members[0].ClusterTLS.Until = now.Add(365 * 24 * time.Hour)
	wantFindings(t, f, "problem certificate r2,r3|2 TLS certificates have expired")
}

// A finding changes the verdict in the status itself, so that the fault tolerance and clients that may
// not see the finding agree with it.
func TestFindingsReachTheVerdicts(t *testing.T) {
	f := threeVoters()
	f.Status.Members[2].ClusterTLS.Until = now.Add(-time.Hour)
	s := wantFindings(t, f, "problem certificate r3|one more failure loses quorum")
	s.Findings = nil
	for _, outage := range []Outage{{Restart: "r2"}, {Restart: "r3"}, {LostVoters: 1}, {Nsqlookupd: true}} {
		if WhyUnsafe(&s, outage) == nil {
			t.Errorf("%+v is safe", outage)
		}
	}
}

func TestHiddenConditionStillBlocksARestart(t *testing.T) {
	f := threeVoters()
	f.Status.Members[1].Divergences = 1
	f.report(1, func(r *diag.Report) {
		r.Conditions = []diag.Condition{
			{Kind: diag.RestartBlocked, Severity: api.Problem, What: diag.Replica + " will fail: /file"},
		}
	})
	if s := wantFindings(t, f, "registry_differs r2"); s.Members[1].CannotRestart != "r2 will fail" {
		t.Errorf("%+v", s.Members[1].Fitness)
	}
}
