package console

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// loseQuorum leaves lookup1 alone in overlay mode. lookup2 has been down for 100 seconds, and lookup3
// for 200.
func loseQuorum(f *findings.Facts) {
	lose(&f.Status.Members[1])
	lose(&f.Status.Members[2])
	f.Status.Members[1].GoneMS = 100_000
	loseLeader(f, 99_000)
	f.Status.Registry.Overlay = true
	f.Reports["lookup1"] = diag.Report{UptimeMS: time.Hour.Milliseconds(), Overlay: true}
}

// TestOverview checks that the parts of the overview agree with each other.
func TestOverview(t *testing.T) {
	r := newReplica(t)
	// The history records the first death, some seconds late. It cannot record the second.
	r.Time = time.Now().Add(-185 * time.Second)
	r.Lose("lookup3")
	r.serve(t, nil)
	check := func(name string, fault func(*findings.Facts), test func(*testing.T, *browser.Page)) {
		t.Run(name, func(t *testing.T) {
			r.setFault(fault)
			p := browser.Open(t, r.url, 1366, 768)
			p.Shows("#events", "Replica")
			test(t, p)
			wantNoErrors(t, p)
		})
	}

	check("a dead replica is down", loseQuorum, func(_ *testing.T, p *browser.Page) {
		p.Shows("#findings", "lookup2 and lookup3 are down")
		p.Shows("#replicas", "down 1 min", "down 3 min")
		p.Hides("main", "gone", "unreachable", "respond")
	})
	check("a silent replica is not responding", func(f *findings.Facts) {
		lose(&f.Status.Members[2])
		f.Status.Members[2].Health = api.HealthUnresponsive
	}, func(_ *testing.T, p *browser.Page) {
		p.Shows("#banner", "lookup3 is not responding")
		p.Shows("#replicas", "not responding 3 min")
		p.Shows("#events", "Replica stopped responding")
		p.Hides(".board", "down", "unreachable")
	})
	check("the banner calls no replica with a warning healthy", loseQuorum, func(_ *testing.T, p *browser.Page) {
		p.Shows("#replicas", "has a warning")
		p.Shows("#banner", "1 of 3 voters")
		p.Hides("#banner", "healthy")
	})
	check("no row is healthy that the banner does not count", func(f *findings.Facts) {
		f.Status.Members[2].Lag = 5000
		f.Reports["lookup3"] = diag.Report{UptimeMS: 1000}
	}, func(_ *testing.T, p *browser.Page) {
		p.Shows("#banner", "2 of 3 voters")
		p.Shows(`#replicas [data-key="lookup3"]`, "lacks 5000 log entries")
	})
	check("the advice needs no click", loseQuorum, func(t *testing.T, p *browser.Page) {
		p.Shows("#findings", "Restart lookup2 and lookup3", "Leave lookup1 running")
		p.Hides("#findings", "raftlookupd recover")
		p.Shows(".destructive", "rebuild the cluster")
		p.Hides(".destructive", "-join")
		// A finding that the user has closed stays closed.
		p.Click(".finding > summary", "are down")
		r.setFault(func(f *findings.Facts) {
			loseQuorum(f)
			f.Status.Version = "refreshed"
		})
		p.Shows("#footer", "refreshed")
		if text := p.Text("#findings"); strings.Contains(text, "Restart lookup2") {
			t.Errorf("a poll opened the finding again: %s", text)
		}
	})
	check("every death is listed once", loseQuorum, func(t *testing.T, p *browser.Page) {
		got := p.Eval(`[...document.querySelectorAll("#events li.problem p")].map((e) => e.innerText)`)
		if got != "lookup2,lookup3" {
			t.Errorf("the events name %q", got)
		}
	})

	r.Time = time.Now()
	r.Request("ops", fsm.CreateTopic("orders"))
	r.Time = r.Time.Add(-10 * time.Second)
	r.Request("ops", fsm.DeleteTopic("orders"))
	check("events keep their order if a leader's clock is behind", nil, func(t *testing.T, p *browser.Page) {
		if _, older, _ := strings.Cut(p.Text("#events"), "Topic deleted"); !strings.Contains(older, "Topic created") {
			t.Errorf("the newest event is not first: %s", p.Text("#events"))
		}
	})

	r.Connect("crashed", "clicks").Disconnect()
	check("an offline nsqd is offline in every table", func(f *findings.Facts) {
		f.Registry.Gone = []findings.GoneNsqd{{Name: "crashed:4150", At: f.Now.Add(-time.Minute)}}
	}, func(_ *testing.T, p *browser.Page) {
		p.Visit("#/nsqds/crashed:4150")
		p.Shows(".heading", "offline")
		p.Shows("#topics", "clicks", "Offline")
	})
}
