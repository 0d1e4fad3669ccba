package compat

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
	"github.com/raftlookupd/raftlookupd/testkit/nsqlookupd"
)

var modelTopics = []string{"a", "b", "c#ephemeral"}

// modelPair is the simulation's model of nsqlookupd beside the real program. Both get the same requests.
type modelPair struct {
	t     *testing.T
	model *nsqlookupd.Server
	// servers holds the addresses of the real program, and then those of the model.
	servers [2]*harness.Lookupd
}

func startModelPair(t *testing.T, inactiveTimeout, tombstoneLifetime time.Duration) modelPair {
	t.Helper()
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	model, nsqds, clients := nsqlookupd.New(inactiveTimeout, tombstoneLifetime), listen(), listen()
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		model.Serve(ctx, nsqds, clients)
	}()
	t.Cleanup(func() {
		cancel()
		<-stopped
	})
	program := harness.StartNsqlookupd(t, "-log-level", "error",
		"-inactive-producer-timeout", inactiveTimeout.String(), "-tombstone-lifetime", tombstoneLifetime.String())
	return modelPair{t, model, [2]*harness.Lookupd{
		program,
		{TCP: nsqds.Addr().String(), HTTP: clients.Addr().String(), Client: program.Client},
	}}
}

func (p modelPair) connect(nsqd string) []*nsqdconn.Conn {
	return []*nsqdconn.Conn{harness.MustConnect(p.t, p.servers[0], nsqd), harness.MustConnect(p.t, p.servers[1], nsqd)}
}

func (p modelPair) send(conns []*nsqdconn.Conn, command string) {
	for _, c := range conns {
		if err := c.ExpectOK(command); err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p modelPair) post(target string) {
	var codes [2]int
	for i, l := range p.servers {
		response, err := harness.Request(l.Client, http.MethodPost, "http://"+l.HTTP+target, "")
		if err != nil {
			p.t.Fatal(err)
		}
		codes[i] = response.Status
	}
	if codes[0] != codes[1] {
		p.t.Fatalf("POST %s: nsqlookupd responds with %d, and the model with %d", target, codes[0], codes[1])
	}
}

// agree returns nil if each listing of the real program shows exactly the model's entries.
func (p modelPair) agree() error {
	requests := []nsqlookupd.Listing{{Path: "/nodes"}, {Path: "/topics"}}
	for _, topic := range modelTopics {
		requests = append(requests, nsqlookupd.Listing{Path: "/lookup", Topic: topic},
			nsqlookupd.Listing{Path: "/channels", Topic: topic})
	}
	sorted := func(entries []nsqlookupd.Entry) []nsqlookupd.Entry {
		return slices.Compact(slices.SortedFunc(slices.Values(entries), nsqlookupd.Entry.Compare))
	}
	program := p.servers[0]
	for _, request := range requests {
		response, err := harness.Request(program.Client, http.MethodGet, "http://"+program.HTTP+request.String(), "")
		var want []nsqlookupd.Entry
		if err == nil && response.Status == http.StatusOK {
			want, err = request.Parse(response.Body)
		}
		if err != nil {
			return err
		}
		if got := sorted(request.Select(p.model.Entries())); !slices.Equal(got, sorted(want)) {
			return fmt.Errorf("%s: the model lists %q, and nsqlookupd %q", request, got, sorted(want))
		}
	}
	return nil
}

// TestModelOfNsqlookupd compares the model with the real program after each step of a random history.
func TestModelOfNsqlookupd(t *testing.T) {
	t.Parallel()
	p := startModelPair(t, time.Hour, time.Hour)
	r := rand.New(rand.NewPCG(1, 1))
	// Two of the connections belong to the same nsqd.
	nsqds := []string{"x", "x", "y", "z"}
	conns := make([][]*nsqdconn.Conn, len(nsqds))
	for step := range 400 {
		i, topic := r.IntN(len(nsqds)), modelTopics[r.IntN(len(modelTopics))]
		channel := []string{"", "", "c", "d#ephemeral"}[r.IntN(4)]
		route, query := "/topic/", "?topic="+url.QueryEscape(topic)
		if channel != "" {
			route, query = "/channel/", query+"&channel="+url.QueryEscape(channel)
		}
		switch kind := r.IntN(20); {
		case conns[i] == nil:
			conns[i] = p.connect(nsqds[i])
		case kind < 8:
			p.send(conns[i], strings.TrimSpace("REGISTER "+topic+" "+channel))
		case kind < 13:
			p.send(conns[i], strings.TrimSpace("UNREGISTER "+topic+" "+channel))
		case kind < 15:
			p.post(route + "delete" + query)
		case kind < 16:
			p.post(route + "create" + query)
		case kind < 19:
			p.post("/topic/tombstone?topic=" + url.QueryEscape(topic) + "&node=" + nsqds[i] + ":4151")
		default:
			p.disconnect(conns[i])
			conns[i] = nil
		}
		if err := p.agree(); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
	}
}

// disconnect closes a connection to each server, and waits until both have noticed.
func (p modelPair) disconnect(conns []*nsqdconn.Conn) {
	const marker = "closing"
	p.send(conns, "REGISTER "+marker)
	for _, c := range conns {
		c.Close()
	}
	harness.Eventually(p.t, harness.Timeout, func() error {
		if slices.ContainsFunc(p.model.Entries(), func(e nsqlookupd.Entry) bool {
			return e.Topic == marker && e.Nsqd != ""
		}) {
			return errors.New("the model still has the connection")
		}
		// nsqlookupd removes the registrations of a connection one at a time.
		return errors.Join(p.servers[0].HasProducers(marker), p.agree())
	})
}

// TestModelOfNsqlookupdExpires checks the model's timeouts against the real program. Only the order of the
// events is compared, so that the speed of the machine does not matter.
func TestModelOfNsqlookupdExpires(t *testing.T) {
	t.Parallel()
	listed := func(p modelPair, want bool, meanwhile func()) {
		harness.Eventually(t, harness.Timeout, func() error {
			meanwhile()
			if slices.Contains(p.model.Entries(), nsqlookupd.Entry{Topic: "a", Nsqd: "x"}) != want {
				return fmt.Errorf("the model lists x: %v", !want)
			}
			return p.agree()
		})
	}

	// Registering does not keep an nsqd active, but a PING does.
	p := startModelPair(t, lifetime, time.Hour)
	conns := p.connect("x")
	listed(p, false, func() { p.send(conns, "REGISTER a") })
	listed(p, true, func() { p.send(conns, "PING") })

	p = startModelPair(t, time.Hour, lifetime)
	p.send(p.connect("x"), "REGISTER a")
	listed(p, false, func() { p.post("/topic/tombstone?topic=a&node=x:4151") })
	listed(p, true, func() {})
}
