package features

import (
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/browser"
	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// TestStatusPage keeps a replica's status page open in a browser while an nsqd connects and
// disconnects, and while the other replicas are killed.
func TestStatusPage(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	r := c.Replicas[0]
	harness.MustConnect(t, r.Lookupd, "first", "orders billing")
	p := browser.Open(t, "http://"+r.HTTP+"/", 1280, 900)
	p.Shows("#summary", "All is well", "3 of 3 voters are healthy. The cluster tolerates 1 failure")
	p.Shows("#members", "r1", "r2", "r3", "leader")
	p.Shows("#topics", "orders")
	r.Lookupctl(t, "channel", "create", "declared", "ahead")
	p.Shows("#topics", "declared", "none")
	if colored := p.Eval(`document.querySelectorAll("#topics .warning").length + ""`); colored != "0" {
		t.Errorf("%s marks warn about a topic that was declared ahead of time", colored)
	}

	second := harness.MustConnect(t, c.Replicas[1].Lookupd, "second<b>", "clicks archive")
	p.Shows("#nsqds", "first:4150", "second<b>:4150", "r2")
	p.Shows("#topics", "clicks")
	r.Lookupctl(t, "drain", "first", "--reason", "old <b>disk")
	p.Shows("#nsqds", "drained", "old <b>disk")
	if err := second.Close(); err != nil {
		t.Fatal(err)
	}
	p.Hides("#nsqds", "second")
	p.Type("#topics-search", "ORD")
	p.Hides("#topics", "clicks")
	p.Shows("#topics", "orders")

	p.Shows("#changes", "topic created", "clicks", "nsqd disconnected", "second<b>:4150")
	if console := p.Console(); len(console) > 0 {
		t.Errorf("console: %q", console)
	}
	c.Replicas[2].Stop(t, syscall.SIGKILL)
	p.Shows("#summary", "r3 ", "2 of 3 voters are healthy. One more failure loses quorum")
	p.Shows("#findings", "r3 ", "sudo systemctl restart raftlookupd", "lookupctl --addr http://"+r.HTTP+" remove r3")
	c.Replicas[1].Stop(t, syscall.SIGKILL)
	p.Shows("#summary", "No quorum: read-only",
		"1 of 3 voters is healthy. Quorum needs 2. There is no leader.")
	p.Shows("#topics", "orders")
	if got := p.Eval("document.body.dataset.level"); got != "problem" {
		t.Errorf("the page has the level %s", got)
	}
	late := browser.Open(t, "http://"+r.HTTP+"/", 1280, 900)
	late.Hides("#summary", "Loading")
	if first := late.Text("#summary"); !strings.Contains(first, "No quorum: read-only") {
		t.Errorf("a page that is opened later first shows %q", first)
	}
	r.Stop(t, syscall.SIGKILL)
	p.Shows("#summary", "r1 is not responding")
}
