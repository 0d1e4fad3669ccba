package simulation_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// expectQueues checks each topic's own depth at the first replica, with a + if it is a lower bound, and the nsqds that
// did not respond.
func (s *site) expectQueues(query, want string) {
	var q api.Queues
	s.Must(s.c[0].GetJSON(api.QueuesPath+query, &q))
	var parts []string
	for _, t := range q.Topics {
		parts = append(parts, fmt.Sprint(t.Topic, ":", t.Depth, strings.Repeat("+", min(t.Unanswered, 1))))
	}
	for _, n := range q.Unanswered {
		parts = append(parts, fmt.Sprint(n.Node, " ", n.Cause))
	}
	if got := strings.Join(parts, ", "); got != want {
		s.Errorf("/queues%s has %q, want %q; %v", query, got, want, q.Unanswered)
	}
}

// startWith starts an nsqd that holds one message of a topic.
func (s *site) startWith(name, topic string, lookupds ...string) *simulation.Nsqd {
	if lookupds == nil {
		lookupds = s.c.TCPAddresses()
	}
	n := s.StartNsqd(s.AddMachine(name), lookupds...)
	n.Publish(topic, 1)
	time.Sleep(time.Second)
	return n
}

// countRequests makes an nsqd respond after a delay, and counts its requests.
func countRequests(n *simulation.Nsqd, delay time.Duration) *atomic.Int64 {
	var count atomic.Int64
	n.Intercept(func(r *http.Request, serve func()) {
		count.Add(1)
		select {
		case <-time.After(delay):
			serve()
		case <-r.Context().Done():
		}
	})
	return &count
}

func TestQueues(t *testing.T) {
	runSites(t, 3, map[string]func(*site){
		"only on demand, and once for requests that arrive together": func(s *site) {
			s.publish()
			bystander := countRequests(s.startWith("bystander", "other"), 0)
			s.expectQueues("?topic=orders", "orders:10")
			requests := countRequests(s.nsqd, 100*time.Millisecond)
			time.Sleep(20 * time.Second)
			var clients sync.WaitGroup
			for range 10 {
				clients.Go(func() { s.expectQueues("?topic=orders", "orders:10") })
			}
			if clients.Wait(); requests.Load() != 1 || bystander.Load() != 0 {
				s.Errorf("%d requests, and %d to an nsqd without the topic", requests.Load(), bystander.Load())
			}
			s.publish()
			s.expectQueues("?topic=other&topic=orders&topic=none", "orders:20, other:1")
		},
		"hung nsqds cost under 2 s together": func(s *site) {
			s.publish()
			for _, name := range []string{"a", "b", "c"} {
				countRequests(s.startWith(name, "orders"), time.Hour)
			}
			began := time.Now()
			s.expectQueues("", "orders:10+, a:4151 timed_out, b:4151 timed_out, c:4151 timed_out")
			if took := time.Since(began); took > 2*time.Second {
				s.Errorf("the response took %s", took)
			}
		},
		"a round goes on while responses keep coming": func(s *site) {
			s.publish()
			countRequests(s.nsqd, 500*time.Millisecond) // The first round sends three requests.
			countRequests(s.startWith("slow", "orders"), time.Second)
			s.expectQueues("", "orders:11")
		},
		"an offline nsqd is named with its topics until it is retired": func(s *site) {
			s.publish()
			s.startWith("a", "orders")
			s.startWith("b", "other")
			s.nsqd.Stop()
			time.Sleep(100 * time.Millisecond)
			s.expectQueues("", "orders:1+, other:1, nsqd:4151 offline")
			s.expectQueues("?topic=orders", "orders:1+, nsqd:4151 offline")
			s.expectQueues("?topic=other", "other:1")
			s.Must(s.c[0].Post("/producer/drain?node=nsqd:4151"))
			s.expectQueues("", "orders:1, other:1")
		},
		"a topic that only the nsqds still have": func(s *site) {
			s.publish()
			time.Sleep(time.Second)
			s.Must(s.c[0].Post("/topic/delete?topic=orders"))
			s.expectQueues("", "orders:10")
			s.expectQueues("?topic=orders", "orders:10")
		},
		"a deleted topic that another nsqd has created since": func(s *site) {
			s.publish()
			time.Sleep(time.Second)
			s.Must(s.c[0].Post("/topic/delete?topic=orders"))
			s.startWith("new", "orders")
			s.expectQueues("?topic=orders", "orders:11")
		},
		"a deleted topic on a hung nsqd": func(s *site) {
			s.publish()
			time.Sleep(time.Second)
			s.Must(s.c[0].Post("/topic/delete?topic=orders"))
			countRequests(s.nsqd, time.Hour)
			s.expectQueues("?topic=orders", "orders:0+, nsqd:4151 timed_out")
		},
		"while the replica's name server is silent": func(s *site) {
			s.publish()
			time.Sleep(time.Second)
			s.c[0].Machine.SetDNS(simnet.DNSSilent)
			s.expectQueues("?topic=orders", "orders:10")
		},
		"without a quorum, and with an nsqd of another replica": func(s *site) {
			s.publish()
			s.startWith("far", "orders", s.c.TCPAddresses()[1])
			s.expectQueues("", "orders:11")
			s.Partition(s.c[0])
			time.Sleep(2 * time.Minute)
			s.expectQueues("", "orders:11")
		},
		"an address that leads to another machine is not called": func(s *site) {
			requests := countRequests(s.StartNsqd(s.AddMachine("bystander")), 0)
			conn, err := s.AddMachine("other").Host().DialContext(s.Context(), "tcp", s.c.TCPAddresses()[0])
			s.Must(err)
			defer func() { _ = conn.Close() }()
			_, err = io.WriteString(conn, nsqdconn.Handshake(nsqdconn.Identity("bystander", 4150, 4151)))
			s.Must(err)
			time.Sleep(time.Second)
			if s.expectQueues("", "bystander:4151 not_called"); requests.Load() != 0 {
				s.Errorf("the announced address got %d requests", requests.Load())
			}
		},
	}, "-create-missing-channels=false")
}

func TestQueuesOfALimitedClient(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		authFile := filepath.Join(w.TempDir(), "auth.toml")
		const entry = "[[entry]]\nname = 'anonymous'\nmay = ['read']\ntopics = [%q]\n"
		w.Must(os.WriteFile(authFile, fmt.Appendf(nil, entry, "*"), 0o600))
		s := &site{World: w, c: w.StartCluster(1, "-auth-file="+authFile, "-cluster-tls=off")}
		s.startWith("shared", "ci-1").Publish("secret", 1)
		s.startWith("a", "ci-1").Stop()
		s.startWith("b", "secret").Stop()
		countRequests(s.startWith("c", "secret"), time.Hour)
		s.expectQueues("", "ci-1:1+, secret:1+, a:4151 offline, b:4151 offline, c:4151 timed_out")

		w.Must(os.WriteFile(authFile, fmt.Appendf(nil, entry, "ci-*"), 0o600))
		time.Sleep(30 * time.Second)
		s.expectQueues("", "ci-1:1+, a:4151 offline")
		for _, path := range []string{"/metrics/queues", "/queues?topic=ci-1&topic=secret"} {
			if r, _ := s.c[0].Get(path); strings.Contains(string(r.Body), `"secret"}`) ||
				strings.Contains(string(r.Body), `"topic":"secret"`) || len(r.Body) == 0 {
				w.Errorf("%s: %s", path, r.Body)
			}
		}
	})
}
