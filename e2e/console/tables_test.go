package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// TestBehindAProxy loads the console under a sub-path of a proxy that holds back the first response.
func TestBehindAProxy(t *testing.T) {
	r := busyReplica(t)
	r.Request("ops", fsm.DeleteTopic("clicks"))
	backend, _ := url.Parse(r.url)
	forward, release := http.StripPrefix("/nsq/lookupd", httputil.NewSingleHostReverseProxy(backend)), make(chan bool)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/nsq/lookupd/cluster/overview" {
			select {
			case <-release:
			case <-r.Context().Done():
			}
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)

	p := browser.Open(t, proxy.URL+"/nsq/lookupd/#/topics/clicks", 1366, 768)
	p.Shows("body", "Overview", "Loading…")
	close(release)
	lookupctl := "lookupctl --addr " + proxy.URL + "/nsq/lookupd "
	p.Shows("#verdict", "The topic was deleted", lookupctl+"topic undelete clicks --index ")
	p.Hides("body", "Loading…")

	p.Visit("#/history?q=fraud")
	p.Hides("#history", "undelete")
	p.Click(".undo > summary", "Undo")
	p.Shows("#history", lookupctl+"channel undelete orders fraud --index ")
}

// lines is a script that counts the lines on which the text of an element appears.
const lines = `((element) => {
	const range = new Range();
	range.selectNodeContents(element);
	return new Set([...range.getClientRects()].map((box) => Math.round(box.bottom / 8))).size;
})`

func TestTables(t *testing.T) {
	r := newReplica(t)
	for i := range 30 {
		r.ConnectAs(fsm.ProducerInfo{
			RemoteAddress:    fmt.Sprintf("192.168.100.%d:52708", 100+i),
			Hostname:         fmt.Sprintf("ip-192-168-100-%d.eu-central-1.compute.internal", 100+i),
			BroadcastAddress: fmt.Sprintf("192.168.100.%d", 100+i),
			TCPPort:          4150,
			HTTPPort:         4151,
			Version:          "1.3.0",
			TopologyRegion:   "eu-central-1",
			TopologyZone:     "eu-central-1a",
		}, "checkout.payment_authorized fraud_detection_worker")
	}
	r.serve(t, nil)

	for width, most := range map[int64]int{1440: 1, 380: 2} {
		p := browser.Open(t, r.url, width, 900)
		for _, view := range []string{
			"#/nsqds", "#/nsqds/192.168.100.100:4150", "#/topics/checkout.payment_authorized", "#/history",
		} {
			p.Visit(view)
			p.Await(fmt.Sprintf(`[...document.querySelectorAll("td bdi")].every((e) =>
				%s(e) <= (/:\d+$/.test(e.textContent) ? 1 : %d))`, lines, most))
			p.Await("document.documentElement.scrollWidth <= innerWidth")
			p.Await(`[...document.querySelectorAll(".card")].every((card) => card.scrollWidth <= card.clientWidth)`)
		}

		p.Visit("#/nsqds?from=25")
		p.Click("th a", "nsqd")
		p.Shows("tbody tr", "192.168.100.100:4150")
		p.Click("th[aria-sort=ascending] a", "nsqd")
		p.Shows("tbody tr", "192.168.100.129:4150")
		p.Click("th[aria-sort=descending] a", "nsqd")
		p.Await(`location.hash == "#/nsqds"`)
		p.Visit("#/?replicas_sort=-name")
		p.Shows("#replicas tbody tr", "lookup3")
		wantNoErrors(t, p)
	}
}
