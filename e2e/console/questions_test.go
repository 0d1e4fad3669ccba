package console

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// busyReplica serves a registry in which the following has happened: queue3 left last night and
// queue6 two days ago, ops deleted a channel, deploy tombstoned queue2, and queue4 froze.
func busyReplica(t *testing.T) *replica {
	r := newReplica(t)
	r.Connect("queue1", "orders billing", "orders fraud", "clicks archive")
	r.Connect("queue2", "orders billing")
	lastNight := r.Connect("queue3", "orders billing", "invoices archive")
	frozen := r.Connect("queue4", "orders billing")
	r.Connect("queue5", "clicks archive")
	earlier := r.Connect("queue6", "clicks archive")
	for i := range 30 {
		r.Request("ci", fsm.CreateTopic(fmt.Sprintf("test-%02d", i)))
	}
	r.serve(t, nil)
	// The request makes the sampler see the registry before anything leaves it.
	response, err := http.Get(r.url + "/cluster/overview?view=topic&topic=orders")
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()

	now := time.Now().In(zoneAtNoon(t))
	r.Time = now.AddDate(0, 0, -2)
	earlier.Disconnect()
	r.Time = time.Date(now.Year(), now.Month(), now.Day()-1, 23, 12, 7, 0, now.Location())
	lastNight.Disconnect()
	r.Time = now
	r.Request("ops", fsm.DeleteChannel("orders", "fraud"))
	r.Request("deploy", fsm.Tombstone("orders", "queue2:4151"))
	r.Request("ops", fsm.Drain("queue1:4151", "new disk"))
	frozen.Freeze()
	return r
}

// zoneAtNoon puts the browser into a time zone in which it is about noon, so that "last night" is
// over and does not change during the test.
func zoneAtNoon(t *testing.T) *time.Location {
	hours := 12 - time.Now().UTC().Hour()
	t.Setenv("TZ", fmt.Sprintf("Etc/GMT%+d", -hours)) // These names have the opposite sign.
	return time.FixedZone("noon", hours*60*60)
}

// row selects the table row of an nsqd in the view of the topic "orders".
func row(nsqd string) string { return fmt.Sprintf(`tr[data-key="orders %s"]`, nsqd) }

// TestOperatorQuestions answers each question by clicking, starting from wherever the previous one
// ended. The steps share one browser, because starting it takes longer than they do.
func TestOperatorQuestions(t *testing.T) {
	p := browser.Open(t, busyReplica(t).url, 1366, 768)

	t.Log("Is the cluster healthy?")
	p.Shows("#banner", "All is well", "Tolerates 1 failure")
	p.Shows("#replicas", "leader 2 days", "2.5 ms")
	p.Shows("#counts", "4 nsqds", "1 impaired", "33 topics")
	p.Shows("#events", "30 topics created", "by ci from 10.0.0.9", "6 nsqds connected", "Leader elected")
	p.Await("document.documentElement.scrollHeight == innerHeight")

	t.Log("Which nsqds have this topic?")
	p.Click("#nav a", "Topics")
	p.Click("#topics a", "clicks")
	p.Click(".tabs a", "In lookups")
	p.Shows("#verdict", "Lookups return 2 nsqds")
	p.Hides("#nsqds", "queue6")
	p.Shows("#nsqds", "queue1:4150", "queue5:4150")

	t.Log("What does this nsqd have?")
	p.Click("#nsqds a", "queue1:4150")
	p.Shows("#topics", "clicks", "archive", "orders", "billing")
	p.Shows("#connections", "lookup1", "lookup2", "lookup3")
	p.Shows("#verdict", "Drained", "by ops from 10.0.0.9: new disk")

	t.Log("Which nsqd left last night?")
	p.Click("#nav a", "History")
	p.Click(".tabs a", "nsqds that left")
	p.Shows("#history", "queue3:4150", "queue6:4150")
	p.Click(".tabs a", "Last night")
	p.Hides("#history", "queue6:4150", "queue4:4150")
	p.Click("#history a", "queue3:4150")
	p.Shows("#verdict", "Not in any lookup", "23:12:07")
	p.Shows("#topics", "invoices", "orders")

	t.Log("Who deleted this channel?")
	p.Click("#search", "")
	p.Press("fraud")
	p.Shows("#channels", "orders / fraud", "deleted", "by ops from 10.0.0.9")

	t.Log("Why is this nsqd missing from a lookup?")
	p.Click("#channels a", "orders")
	p.Click("#verdict a", "3 more")
	p.Hides("#nsqds", "queue1:4150")
	p.Shows(row("queue2:4150"), "Tombstoned", "by deploy from 10.0.0.9", "expires in")
	p.Shows(row("queue3:4150"), "Former", "Disconnected at", "23:12:07")
	p.Shows(row("queue4:4150"), "Inactive", "stopped sending PINGs")
	p.Click("#filter", "")
	p.Press("queue5:4151")
	p.Shows(row("queue5:4150"), "has not registered this topic")

	t.Log("Paging, the Back button and links with a typo")
	p.Click("#nav a", "Topics")
	p.Click(".pager a", "Next")
	p.Shows("#topics", "26–33 of 33", "test-29")
	p.Eval("history.back()")
	p.Shows("#topics", "1–25 of 33")
	p.Visit("#/topics/oredrs")
	p.Shows("#verdict", "TOPIC_NOT_FOUND", "Did you mean orders?")

	t.Log("The keyboard")
	p.Press("/queue" + kb.Enter)
	p.Await(`document.activeElement.innerText == "queue1:4150"`)
	p.Press("j" + kb.ArrowDown + "k")
	// The focus must survive a poll that changes the page.
	p.Eval(`document.querySelector("h1").textContent = "outdated"`)
	refresh(p)
	p.Hides("h1", "outdated")
	p.Press(kb.Enter)
	p.Shows("h1", "nsqds / queue2:4150")
	p.Press(kb.Tab + kb.Enter)
	p.Shows(".tabs", "Offline 0", "Former 2")
	p.Press("fqueue6" + kb.Escape)
	p.Hides("#nsqds", "queue1")
	p.Press("go")
	p.Shows("#activity", "Lookups/s")
	wantNoErrors(t, p)
}
