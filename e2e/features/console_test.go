package features

import (
	"syscall"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestConsole keeps a replica's console open in a browser while nsqds come and go, and while the
// other replicas are killed.
func TestConsole(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	r := c.Replicas[0]
	harness.MustConnect(t, r.Lookupd, "first", "orders billing")
	second := harness.MustConnect(t, c.Replicas[1].Lookupd, "second", "orders billing")
	p := browser.Open(t, "http://"+r.HTTP+"/", 1366, 768)
	p.Shows("#banner", "All is well", "Tolerates 1 failure")
	p.Shows("#replicas", "r1", "r2", "r3", "leader", " ms")
	p.Shows("#events", "2 nsqds connected", "won term")

	// The registry records only the first nsqd of a topic, so the second one tests the sampler.
	p.Click("#counts a", "topic")
	p.Click("#topics a", "orders")
	p.Shows("#verdict", "Lookups return 2 nsqds")
	r.Lookupctl(t, "drain", "second", "--reason", "old disk")
	if err := second.Close(); err != nil {
		t.Fatal(err)
	}
	p.Shows("#nsqds", "second:4150", "Former")
	p.Click("#nsqds a", "second:4150")
	p.Shows("#verdict", "Not in any lookup", "by 127.0.0.1: old disk")

	p.Click("#nav a", "Overview")
	c.Replicas[2].Stop(t, syscall.SIGKILL)
	p.Shows("#banner .problem", "r3 ", "No fault tolerance")
	c.Replicas[1].Stop(t, syscall.SIGKILL)
	p.Shows("#banner .outage", "No quorum: lookups work, but HTTP writes do not last")
	p.Shows("#events", "Leader lost")
	p.Await(`[...document.querySelectorAll("#events li.problem p")].map((e) => e.innerText).join().startsWith("r2,r3")`)
	p.Await(`document.querySelector(".charts .leaderless") != null && document.querySelector(".charts path") != null`)
	p.Click(".chart > svg", "")
	p.Press(kb.ArrowLeft)
	p.Await(`document.querySelector(".charts .cursor") != null`)
	p.Click("#nav a", "Topics")
	p.Shows("#topics", "orders")
	if messages := p.Console(); len(messages) > 0 {
		t.Errorf("the browser reported %q", messages)
	}
}
