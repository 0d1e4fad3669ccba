package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// delivering returns a topic whose channel billing has a consumer on each of n nsqds.
func delivering(topic string, n int) api.TopicQueues {
	billing := api.ChannelQueues{Channel: "billing", Nsqds: n, Consumers: int64(n), Obstacles: []api.Obstacle{}}
	t := api.TopicQueues{Topic: topic, Nsqds: n, Obstacles: []api.Obstacle{}}
	for i := range n {
		node := fmt.Sprintf("queue%d:4151", i+1)
		t.ByNsqd = append(t.ByNsqd, api.NsqdBacklog{Node: node})
		billing.ByNsqd = append(billing.ByNsqd, api.NsqdDelivery{Node: node, Consumers: 1})
	}
	t.Channels = []api.ChannelQueues{billing}
	return t
}

func TestQueues(t *testing.T) {
	r := newReplica(t)
	r.Connect("queue1", "orders billing", "clicks billing")
	r.serve(t, nil)
	p := browser.Open(t, r.url+"/#/topics", 380, 800)
	p.Shows("#topics", "orders")
	// The page's clock stands still unless the test advances it, so the test decides when the queues are due.
	p.Eval(`(() => {
		const send = fetch;
		Object.assign(window, {asked: 0, clock: performance.now()});
		performance.now = () => clock;
		window.fetch = (url, options) => (asked += url.startsWith("queues"), send(url, options));
	})()`)
	poll := func(afterMS int) {
		t.Helper()
		p.Eval(fmt.Sprintf(`clock += %d, document.querySelector("h1").textContent = "outdated"`, afterMS))
		p.Eval(`dispatchEvent(new Event("hashchange"))`)
		p.Hides("h1", "outdated")
	}
	wantRequests := func(when, want string) {
		t.Helper()
		if got := p.Eval("asked"); got != want {
			t.Errorf("%s, the page has asked for queues %s times, want %s", when, got, want)
		}
	}
	show := func(topic api.TopicQueues, unanswered ...api.UnansweredNsqd) {
		t.Helper()
		r.setQueues(&api.Queues{Topics: []api.TopicQueues{topic}, Unanswered: unanswered})
		poll(60_000)
	}

	t.Log("It asks only for a visible topic page, and not with every poll.")
	poll(60_000)
	wantRequests("on the list", "0")
	p.Visit("#/topics/orders")
	p.Shows("#verdict.ok", "Lookups return 1 nsqd")
	poll(4000)
	wantRequests("after 4 s", "1")
	p.Eval(`Object.defineProperty(document, "hidden", {value: true, configurable: true})`)
	poll(60_000)
	wantRequests("in a hidden tab", "1")
	p.Shows("#verdict.neutral", "Lookups return 1 nsqd")
	p.Eval(`delete document.hidden`)
	poll(0)
	p.Shows("#verdict.ok", "Lookups return 1 nsqd")

	t.Log("A paused channel is not green, and its nsqd is shown among many.")
	paused := delivering("orders", 150)
	billing := &paused.Channels[0]
	billing.Depth, billing.ByNsqd[149].Depth, billing.ByNsqd[149].Paused = 1731, 1731, true
	billing.Obstacles = []api.Obstacle{
		{Cause: api.ChannelPaused, Nsqds: 1, Depth: 1731, Summary: "paused on " + hostile},
	}
	show(paused)
	p.Shows("#delivery.warning", "billing: paused on <img src=x", "with 1,731 messages waiting")
	p.Shows("#verdict.neutral", "Lookups return 1 nsqd")
	p.Shows(`tr[data-key="billing total"]`, "paused on 1 of 150", "1,731")
	p.Click("#by-nsqd > summary", "")
	p.Shows(`tr[data-key="billing queue150:4151"]`, "paused", "1,731")
	p.Shows("#by-nsqd", "the other 50 rows")
	p.Click("#delivery summary", "")
	p.Shows("#delivery code", "queues orders")
	p.Await(`document.documentElement.scrollWidth == innerWidth && !document.querySelector("img")`)

	t.Log("A paused topic stops every channel, even while it is empty.")
	stopped := delivering("orders", 1)
	stopped.Paused, stopped.ByNsqd[0].Paused = true, true
	stopped.Obstacles = []api.Obstacle{{Cause: api.TopicPaused, Nsqds: 1, Summary: "paused"}}
	show(stopped)
	p.Shows("#delivery.warning", "The topic: paused")
	p.Shows(`tr[data-key="billing total"]`, "topic paused")
	p.Shows(`tr[data-key="billing queue1:4151"]`, "topic paused")

	t.Log("An empty channel without a consumer is no warning.")
	unread := delivering("orders", 1)
	unread.Channels[0].Obstacles = []api.Obstacle{{Cause: api.NoConsumer, Nsqds: 1, Summary: "no consumer"}}
	show(unread)
	p.Shows("#delivery.neutral", "billing: no consumer")

	t.Log("An nsqd that did not respond is not empty.")
	partial := delivering("orders", 1)
	partial.Unanswered = 1
	show(partial, api.UnansweredNsqd{Node: "queue2:4151", Reason: "it timed out"})
	p.Shows("#delivery.warning", "The counts omit 1 nsqd", "queue2:4151: not counted, it timed out")
	p.Shows(`tr[data-key="billing total"]`, "incomplete", "0+")
	wantNoErrors(t, p)

	t.Log("Neither a failure nor another topic keeps the old counts.")
	r.setQueues(&api.Queues{})
	poll(60_000)
	p.Shows("#queues", "The queues are unknown")
	p.Shows("#verdict.neutral", "Lookups return 1 nsqd")
	p.Eval(`window.fetch = ((send) => (url, o) =>
		url.startsWith("queues") ? new Promise(() => {}) : send(url, o))(fetch)`)
	p.Visit("#/topics/clicks")
	if text := p.Text("#queues"); !strings.Contains(text, "Asking the nsqds") {
		t.Errorf("before the response, the page shows %q", text)
	}
}
