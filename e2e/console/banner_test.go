package console

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func TestBannerCountsTheOtherFindings(t *testing.T) {
	type changes []func(*findings.Facts)
	note := func(f *findings.Facts) { f.Registry.Drains = []findings.UnclearDrain{{Name: "queue1:4150"}} }
	slow := func(f *findings.Facts) { f.Status.Members[0].WriteMS = 412 }
	down := func(f *findings.Facts) { lose(&f.Status.Members[2]) }
	diverged := func(f *findings.Facts) { f.Status.Members[0].Divergences = 1 }
	electing := func(f *findings.Facts) { loseLeader(f, 900) }
	threeWarnings := func(f *findings.Facts) {
		for _, name := range []string{"queue1:4150", "queue2:4150", "queue3:4150"} {
			drain := findings.UnclearDrain{Name: name, BackAt: f.Now.Add(-time.Hour)}
			f.Registry.Drains = append(f.Registry.Drains, drain)
		}
	}

	r := newReplica(t)
	r.serve(t, nil)
	p := browser.Open(t, r.url, 380, 800)
	for i, c := range []struct {
		faults changes
		want   string
	}{
		{changes{note}, ""},
		{changes{slow, note}, ""},
		{changes{down}, ""},
		{changes{slow, threeWarnings}, "(plus 3 warnings)"},
		{changes{down, diverged, threeWarnings}, "(plus 1 problem and 3 warnings)"},
		{changes{electing, slow}, "(plus 1 warning)"},
		{changes{loseQuorum}, "(plus 1 warning)"},
	} {
		version := fmt.Sprint("case-", i)
		r.setFault(func(f *findings.Facts) {
			for _, fault := range c.faults {
				fault(f)
			}
			f.Status.Version = version
		})
		refresh(p)
		p.Shows("#footer", version)
		if got := p.Eval(`document.querySelector("#banner .others")?.textContent ?? ""`); got != c.want {
			t.Errorf("%s: the banner adds %q, want %q, for\n%s", version, got, c.want, p.Text("#findings"))
		}
		p.Await("document.documentElement.scrollWidth == innerWidth")
	}
	p.Visit("#/topics")
	p.Shows("#banner .strip", "(plus 1 warning)")
	wantNoErrors(t, p)
}
