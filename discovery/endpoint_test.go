package discovery

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// These are the ways in which a port of a fakeHost behaves.
const (
	refuses    = "refuses"
	drops      = "drops"
	serves     = "serves"
	hidesPing  = "serves everything but /ping"
	slow       = "serves after a second"
	otherPages = "belongs to another program"
)

// fakeHost is a machine with several ports, in front of the replica r1.
type fakeHost struct {
	net *fakeNet
	mu  sync.Mutex
	// ports maps a port to its behavior. The port "" is port 80.
	ports map[string]string
	// used lists the ports that got a request other than /ping.
	used []string
	// pinged lists the ports of the requests for /ping.
	pinged []string
}

func (h *fakeHost) RoundTrip(r *http.Request) (*http.Response, error) {
	h.mu.Lock()
	behavior := h.ports[r.URL.Port()]
	isPing := r.URL.Path == "/ping"
	if isPing {
		h.pinged = append(h.pinged, r.URL.Port())
	} else {
		h.used = slices.Compact(append(h.used, r.URL.Port()))
	}
	h.mu.Unlock()
	text := func(status int, body string) (*http.Response, error) {
		return respond(r, status, "text/plain", io.NopCloser(strings.NewReader(body))), nil
	}
	switch behavior {
	case refuses:
		return nil, errRefused
	case drops:
		<-r.Context().Done()
		return nil, r.Context().Err()
	case otherPages:
		return text(http.StatusOK, "<html>")
	case slow:
		sleep(r.Context(), time.Second)
	}
	switch {
	case isPing && behavior == hidesPing:
		return text(http.StatusNotFound, "")
	case isPing:
		return text(http.StatusOK, "OK")
	case r.URL.Path == "/publishers":
		return text(http.StatusOK, `{"publishers":[{"broadcast_address":"n1","tcp_port":4150}]}`)
	}
	return h.net.RoundTrip(r)
}

func (h *fakeHost) configure(cfg *Config) {
	cfg.Addresses = []string{"r1"}
	cfg.Client = &http.Client{Transport: h}
}

func (h *fakeHost) setPorts(direct, web string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ports = map[string]string{"4161": direct, "": web}
}

func (h *fakeHost) expectUsed(t *testing.T, ports ...string) {
	t.Helper()
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Equal(h.used, ports) {
		t.Errorf("%v: requests went to the ports %q, want %q", h.ports, h.used, ports)
	}
}

func TestBareHostNameWorksOnEitherPort(t *testing.T) {
	for _, c := range []struct{ direct, web, want string }{
		{serves, refuses, "4161"},
		{serves, serves, "4161"},
		{slow, otherPages, "4161"},
		{refuses, serves, ""},
		{drops, serves, ""},
		{refuses, hidesPing, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			host := &fakeHost{net: newNet(t, "r1"), ports: map[string]string{"4161": c.direct, "": c.web}}
			host.net.lists(a)
			consumer, _ := host.net.begin(t, host.configure)
			var cfg Config
			host.configure(&cfg)
			publishers, err := NewPublishers(cfg)
			if err != nil {
				t.Fatal(err)
			}
			go func() { _ = publishers.Run(t.Context()) }()
			time.Sleep(2500 * time.Millisecond)
			consumer.expect("+" + a)
			select {
			case <-publishers.known:
			default:
				t.Errorf("%v: the publishers are unknown", host.ports)
			}
			host.expectUsed(t, c.want)
		})
	}
}

// A web server on the machine must not get the token, or pass for a lookupd without producers.
func TestReplicaThatWasFoundKeepsItsPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := &fakeHost{net: newNet(t, "r1"), ports: map[string]string{"4161": serves, "": otherPages}}
		host.net.lists(a)
		consumer, _ := host.net.begin(t, host.configure)
		consumer.expect("+" + a)
		host.setPorts(refuses, otherPages)
		host.net.set("r1", func(r *fakeReplica) { r.down = true })
		time.Sleep(5 * time.Minute)
		consumer.expect()
		host.expectUsed(t, "4161")
		if !slices.Equal(host.pinged, []string{"4161"}) {
			t.Errorf("the ports %q were pinged", host.pinged)
		}
	})
}

// The stream stays on the web port, so it is the polls that choose again.
func TestWebPortIsUsedOnlyWhileItIsTheOnlyOne(t *testing.T) {
	for _, later := range []struct{ direct, web string }{{serves, serves}, {refuses, refuses}} {
		synctest.Test(t, func(t *testing.T) {
			host := &fakeHost{net: newNet(t, "r1")}
			host.setPorts(refuses, serves)
			host.net.lists(a)
			consumer, _ := host.net.begin(t, host.configure)
			consumer.expect("+" + a) // A port that refuses loses its head start.
			host.setPorts(later.direct, later.web)
			time.Sleep(nextPoll)
			host.expectUsed(t, "", "4161")
		})
	}
}

func TestPortsThatDropPacketsAreTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := &fakeHost{net: newNet(t, "r1")}
		host.setPorts(drops, drops)
		host.net.lists(a)
		consumer, _ := host.net.begin(t, host.configure)
		time.Sleep(time.Second)
		host.setPorts(serves, drops)
		time.Sleep(requestTimeout)
		consumer.expect("+" + a)
	})
}
