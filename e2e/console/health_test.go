package console

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func deleteHeldTopic(f *findings.Facts) {
	f.Reports["lookup1"] = diag.Report{
		UptimeMS: time.Hour.Milliseconds(),
		Deleted:  []diag.Deleted{{Topic: "orders", Nsqd: "queue1:4151"}},
	}
}

var faults = []struct {
	fault    func(*findings.Facts)
	level    string
	headline string
	// safe and destructive are parts of the commands that the finding offers.
	safe        string
	destructive string
}{
	{
		fault:       func(f *findings.Facts) { lose(&f.Status.Members[2]) },
		level:       "problem",
		headline:    "lookup3 is down",
		safe:        "sudo systemctl restart raftlookupd",
		destructive: " remove lookup3",
	},
	{
		fault: func(f *findings.Facts) {
			lose(&f.Status.Members[1])
			lose(&f.Status.Members[2])
			loseLeader(f, 200_000)
		},
		level:       "outage",
		headline:    "No quorum: serving the last known registry",
		safe:        "sudo systemctl restart raftlookupd",
		destructive: "raftlookupd recover",
	},
	{
		fault:    func(f *findings.Facts) { f.Status.Members[2].WriteMS = 412 },
		level:    "warning",
		headline: "The disk on lookup3 is slow",
		safe:     "iostat -x 5",
	},
	{
		fault:    func(f *findings.Facts) { loseLeader(f, 900) },
		level:    "warning",
		headline: "Electing a new leader",
	},
	{
		fault:       func(f *findings.Facts) { f.Status.Members[2].Divergences = 1 },
		level:       "problem",
		headline:    "lookup3",
		destructive: "mv $(ls -d",
	},
	{
		fault:       deleteHeldTopic,
		level:       "warning",
		headline:    "deleted",
		safe:        "topic undelete orders",
		destructive: "topic delete --from-nsqds orders",
	},
	{
		fault: func(f *findings.Facts) {
			f.Status.Role = api.RoleNone
			f.Status.Leader = ""
			f.Status.Members = f.Status.Members[:1]
			f.Status.Members[0].Role = api.RoleNone
		},
		level:    "outage",
		headline: "lookup1 has not joined a cluster",
		safe:     " join ADDRESS",
	},
}

// TestHealth takes a console on a phone through a series of faults, ending with that of its replica.
func TestHealth(t *testing.T) {
	r := newReplica(t)
	r.serve(t, nil)
	p := browser.Open(t, r.url, 380, 800)
	colors := make(map[string]string)
	for _, c := range faults {
		r.setFault(nil)
		refresh(p)
		p.Shows("#banner", "All is well")
		r.setFault(c.fault)
		refresh(p)
		p.Shows("#banner ."+c.level+" h1", c.headline)
		colors[p.Eval(`getComputedStyle(document.querySelector(".banner")).backgroundColor`)] = c.level
		if c.safe != "" && c.level == "warning" {
			p.Hides("#findings", c.safe)
			p.Click(".finding > summary", "")
		}
		if c.safe != "" || c.destructive != "" {
			p.Shows(".finding[open]", c.safe)
		}
		if c.destructive != "" {
			p.Hides("#findings", c.destructive)
			p.Click(".destructive:last-child > summary", "destructive")
			p.Shows("#findings", c.destructive)
		}
		p.Await("document.documentElement.scrollWidth == innerWidth")
	}
	if levels := slices.Sorted(maps.Values(colors)); !slices.Equal(levels, []string{"outage", "problem", "warning"}) {
		t.Errorf("each level should have a color of its own: %v", colors)
	}
	wantNoErrors(t, p)

	// A topic shows the findings that are about it.
	r.setFault(deleteHeldTopic)
	p.Visit("#/topics/orders")
	p.Shows("#findings", "still exists on nsqds")
	p.Visit("#/topics/clicks")
	p.Hides("#findings", "still exists on nsqds")

	// The counts agree with the finding, although a second nsqd has left.
	r.Connect("crashed").Disconnect()
	r.Connect("moved").Disconnect()
	r.setFault(func(f *findings.Facts) {
		f.Registry.Gone = []findings.GoneNsqd{{Name: "crashed:4150", At: f.Now.Add(-time.Minute)}}
	})
	p.Visit("#/")
	p.Shows("#banner", "1 nsqd is offline")
	p.Click("#counts a", "1 offline")
	p.Shows("#nsqds", "crashed:4150", "Offline 1", "Former 1")
	p.Hides("#nsqds", "moved:4150")

	r.setFault(nil)
	p.Visit("#/history")
	r.stop()
	p.Shows("#banner", "lookup1 is not responding", "s old. Try lookup2 or lookup3.")
	p.Shows("#history", "Replica started")
	p.Await(`document.querySelector("#banner a").href == "http://lookup2:4161/#/history"`)
}

func TestFindingsShowTheirKind(t *testing.T) {
	r := newReplica(t)
	r.setFault(func(f *findings.Facts) {
		lose(&f.Status.Members[2])
		f.Status.Members[0].WriteMS = 412
	})
	r.serve(t, nil)
	for _, width := range []int64{380, 1366} {
		p := browser.Open(t, r.url, width, 800)
		p.Shows(".finding[open]", diag.Down)
		p.Shows(".finding:not([open])", diag.SlowDisk)
		p.Hides(".command", diag.Down)
		wantNoErrors(t, p)
	}
}

// In an overlay, the sessions on the other replicas are orphans, whatever their real state.
func TestOverlayShowsOtherConnectionsAsUnknown(t *testing.T) {
	r := newReplica(t)
	r.Connect("queue1", "orders")
	r.Connect("queue2", "orders").Interrupt()
	r.Lose("lookup2")
	r.Lose("lookup3")
	r.setFault(func(f *findings.Facts) { f.Status.Registry.Overlay = true })
	r.serve(t, nil)

	p := browser.Open(t, r.url, 1366, 768)
	p.Shows("#replicas", "unknown")
	p.Hides("#view", "cluster-wide")
	const counts = `[...document.querySelectorAll("#replicas tbody tr")].map((row) => row.cells[5].textContent)`
	if got := p.Eval(counts); got != "1,unknown,unknown" {
		t.Errorf("the replicas have these nsqds: %s", got)
	}
	for page, want := range map[string]string{
		"#/nsqds":             "others unknown",
		"#/nsqds/queue1:4150": "does not know the connections to other replicas",
		"#/nsqds/queue2:4150": "unconfirmed",
		"#/topics/orders":     "does not know the connections to other replicas",
	} {
		p.Visit(page)
		p.Shows("#view", want)
		p.Hides("#view", "Its connection was interrupted", "connected to 1 replica")
	}
	p.Visit("#/nsqds/queue1:4150")
	p.Shows("#connections", "unknown")
	p.Hides("#connections", "interrupted")
	wantNoErrors(t, p)
}
