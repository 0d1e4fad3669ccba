package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestCertificateChains(t *testing.T) {
	const day = 24 * time.Hour
	expiringCA := func(f *Facts, i int, left time.Duration) {
		f.Status.Members[i].ClusterTLS.Until, f.Status.Members[i].ClusterTLS.ExpiringCA = now.Add(left), "root"
	}
	isolate := func(f *Facts, why string) {
		f.reject(0, why, 1, 2)
		f.lose(1, "gone")
		f.lose(2, "gone")
		f.leaderless(time.Minute)
	}
	rejectedByR3 := func(f *Facts) {
		f.reject(0, diag.SeenExpired, 2)
		f.lose(2, "gone")
	}
	for name, c := range map[string]struct {
		change func(*Facts)
		want   string
	}{
		"a CA expires": {func(f *Facts) {
			expiringCA(f, 1, 10*day)
			f.report(2, func(r *diag.Report) { r.HTTPUntil, r.HTTPExpiringCA = now.Add(11*day), "web" })
		}, `warning certificate r2,r3|the CA "root" of r2's certificate for other replicas and the CA "web" of ` +
			`r3's certificate for clients|rejected ` + RenewCA + "; then copy"},
		"our CA was not renewed": {func(f *Facts) {
			expiringCA(f, 0, -day)
			isolate(f, diag.Expired)
		}, `problem certificate r1 |has expired: the CA "root" of r1's|if today|correct the clock on r1 instead`},
		"our CA has expired, and no peer was ever reached": {func(f *Facts) {
			f.validUntil(time.Time{})
			expiringCA(f, 0, -day)
			isolate(f, diag.Expired)
		}, "problem certificate r1 |if today"},
		"ours has expired": {func(f *Facts) {
			f.Status.Members[0].ClusterTLS.Until = now.Add(-day)
			isolate(f, diag.SeenExpired)
		}, "problem certificate r1 "},
		"theirs have expired, and they were never reached": {func(f *Facts) {
			f.validUntil(time.Time{})
			isolate(f, diag.Expired)
		}, "problem certificate r2,r3|if today"},
		"both of a replica have expired": {func(f *Facts) {
			f.Status.Members[2].ClusterTLS.Until = now.Add(-2 * day)
			f.report(2, func(r *diag.Report) { r.HTTPUntil = now.Add(-day) })
			f.fail(2, diag.Partition, "cannot connect to the leader: TLS")
		}, "problem certificate r3|for other replicas\nproblem certificate r3|for clients"},
		"another CA": {func(f *Facts) {
			f.rejectBoth(diag.Certificate, 0, 2)
			f.rejectBoth(diag.Certificate, 1, 2)
		}, "problem certificate r3|do not trust"},
		"every CA has expired": {func(f *Facts) {
			for i := range 3 {
				expiringCA(f, i, -day)
			}
			isolate(f, diag.Expired)
		}, `problem certificate r1,r2,r3|if today|the CA "root" of r3's`},
		"their CA was not renewed": {func(f *Facts) {
			expiringCA(f, 2, -day)
			rejectedByR3(f)
		}, `problem certificate r3|if today|the CA "root" of r3's`},
		"their CA is valid, and their clock is wrong": {func(f *Facts) {
			expiringCA(f, 1, -day)
			expiringCA(f, 2, 100*day)
			rejectedByR3(f)
		}, "problem wrong_clock r3\nproblem certificate r2|if today"},
		"their CA is unknown": {rejectedByR3, "problem wrong_clock r3|or a CA file has expired|NTP|CA file on r3"},
		"ours is not valid yet": {func(f *Facts) {
			expiringCA(f, 0, 100*day)
			f.report(0, func(r *diag.Report) { r.ClusterFrom = now.Add(time.Hour) })
			isolate(f, diag.SeenExpired)
		}, "problem certificate r1 |is not valid yet: r1's certificate for other replicas|past 2026-02-28T13:00:00Z"},
		"theirs is rejected for an unknown reason": {func(f *Facts) {
			expiringCA(f, 2, 100*day)
			f.reject(0, diag.Expired, 2)
			f.lose(2, "gone")
		}, "problem certificate r3|expired: r3's certificate|tls renew|not valid yet"},
		"the one for clients is not valid yet": {func(f *Facts) {
			f.report(1, func(r *diag.Report) { r.HTTPFrom, r.HTTPUntil = now.Add(time.Hour), now.Add(100*day) })
		}, "problem certificate r2|is not valid yet: r2's certificate for clients"},
		"it is valid by the other clocks": {func(f *Facts) {
			f.report(1, func(r *diag.Report) { r.ClusterFrom, r.ClockMS = now.Add(-time.Minute), r.ClockMS-3600000 })
		}, "warning wrong_clock r2"},
		"it is valid by its owner's clock": {func(f *Facts) {
			f.report(1, func(r *diag.Report) { r.ClusterFrom, r.ClockMS = now.Add(time.Minute), r.ClockMS+3600000 })
		}, "warning wrong_clock r2"},
	} {
		t.Run(name, func(t *testing.T) {
			f := threeVoters()
			f.validUntil(now.Add(365 * day))
			c.change(&f)
			want := strings.Split(c.want, "\n")
			for i, got := range wantFindings(t, f, want...).Findings {
				if strings.Contains(got.Do, "if today") && !strings.Contains(want[i], "if today") {
					t.Errorf("the clock is suspected without a reason: %s", got.Do)
				}
				if strings.Contains(got.What, "CA file") && !strings.Contains(got.What, "is wrong") {
					t.Errorf("the CA file is suspected although the clock was measured: %s", got.What)
				}
			}
		})
	}
}
