package discovery

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// pipeListener accepts the connections that are sent to it.
type pipeListener struct {
	net.Listener
	conns chan net.Conn
	done  <-chan struct{}
}

func (l pipeListener) Close() error { return nil }

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// site is a set of lookupds that keep their clients' connections open.
type site struct {
	listener pipeListener
	// cluster is "" for nsqlookupds.
	cluster string
	// header, if set, is added to each response. It is a line such as "Name: value".
	header string

	mu    sync.Mutex
	nsqds string
	// watchStatus, if not 0, rejects /watch. lookupStatus does the same for /lookup.
	watchStatus, lookupStatus int
	// streams is the number of streams so far. The first crashed of them end with their connections.
	streams, crashed int
	conns            map[net.Conn]http.ConnState
}

func startSite(t *testing.T, cluster, nsqds string) *site {
	s := &site{
		listener: pipeListener{conns: make(chan net.Conn), done: t.Context().Done()},
		cluster:  cluster,
		nsqds:    nsqds,
	}
	if cluster == "" {
		// Unlike 404, this status keeps the connection with every version of Go.
		s.watchStatus = http.StatusNotImplemented
	}
	s.conns = make(map[net.Conn]http.ConnState)
	server := &http.Server{
		Handler:   s,
		ConnState: func(conn net.Conn, state http.ConnState) { s.set(func() { s.conns[conn] = state }) },
	}
	go server.Serve(s.listener)
	t.Cleanup(func() { server.Close() })
	return s
}

func (s *site) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// open returns the connections that are in the given state.
func (s *site) open(want http.ConnState) (conns []net.Conn) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn, state := range s.conns {
		if state == want {
			conns = append(conns, conn)
		}
	}
	return conns
}

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	body := func() string { return (&fakeReplica{producers: strings.Fields(s.nsqds)}).respond("{") }
	w.Header().Set("X-Raftlookup-Cluster", s.cluster)
	if name, value, ok := strings.Cut(s.header, ": "); ok {
		w.Header().Set(name, value)
	}
	switch isWatch := r.URL.Path == "/watch"; {
	case isWatch && s.watchStatus != 0:
		http.Error(w, "no stream", s.watchStatus)
		return
	case !isWatch && s.lookupStatus != 0:
		w.WriteHeader(s.lookupStatus)
		return
	case !isWatch:
		fmt.Fprint(w, body())
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	s.streams++
	for number := s.streams; r.Context().Err() == nil; s.mu.Lock() {
		if number <= s.crashed {
			panic(http.ErrAbortHandler)
		}
		event := "event: topic\ndata: " + body() + "\n\n"
		if s.nsqds == "" {
			event = "event: gone\ndata: {}\n\n"
		}
		s.mu.Unlock()
		fmt.Fprint(w, event)
		w.(http.Flusher).Flush()
		sleep(r.Context(), time.Second)
	}
}

// names is the DNS. All names lead to one site. Without one, DNS is silent.
type names struct {
	target atomic.Pointer[site]
	dials  atomic.Int32
}

func (n *names) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	n.dials.Add(1)
	target := n.target.Load()
	if target == nil {
		sleep(ctx, requestTimeout)
		return nil, errRefused
	}
	near, far := net.Pipe()
	select {
	case target.listener.conns <- far:
		return near, nil
	case <-target.listener.done:
		return nil, errRefused
	}
}

// consumeFrom runs a consumer of the addresses, whose names lead to the site.
func consumeFrom(t *testing.T, first *site, addresses ...string) (*fakeConsumer, *names) {
	dns := &names{}
	dns.target.Store(first)
	consumer, _ := newNet(t).begin(t, func(cfg *Config) {
		cfg.Addresses = addresses
		cfg.Client = &http.Client{Transport: &http.Transport{DialContext: dns.dial}}
	})
	t.Cleanup(func() { time.Sleep(requestTimeout) }) // A dial outlives its request.
	return consumer, dns
}

var threeNames = []string{"r1:4161", "r2:4161", "r3:4161"}

func TestNamesMove(t *testing.T) {
	for name, tt := range map[string]struct {
		addresses []string
		from, to  string
		// watchStatus and lookupStatus are the old site's after the move.
		watchStatus, lookupStatus int
	}{
		"between clusters":        {addresses: threeNames, from: "old", to: "new"},
		"a balancer's":            {addresses: threeNames[:1], from: "old", to: "new"},
		"back to nsqlookupds":     {addresses: threeNames, from: "old"},
		"from nsqlookupds":        {addresses: threeNames, to: "new", watchStatus: 501},
		"between nsqlookupds":     {addresses: threeNames, watchStatus: 501},
		"from a lost quorum":      {addresses: threeNames, from: "old", to: "new", watchStatus: 503},
		"from a failing balancer": {addresses: threeNames[:1], from: "old", to: "new", lookupStatus: 502},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old, next := startSite(t, tt.from, a), startSite(t, tt.to, b)
				old.watchStatus = tt.watchStatus
				consumer, dns := consumeFrom(t, old, tt.addresses...)
				time.Sleep(70 * time.Second)
				consumer.expect("+" + a)
				old.set(func() { old.lookupStatus = tt.lookupStatus })
				dns.target.Store(next)
				time.Sleep(90 * time.Second)
				consumer.expect("+" + b)

				next.set(func() { next.nsqds = b + " " + c })
				time.Sleep(nextPoll)
				consumer.expect("+" + c)

				// Neither site's nsqds are lost, even while DNS is down.
				time.Sleep(time.Minute)
				dns.target.Store(nil)
				time.Sleep(2 * time.Minute)
				consumer.expect()

				old.set(func() { old.lookupStatus = 0 })
				dns.target.Store(old)
				time.Sleep(90*time.Second + 45*time.Second)
				consumer.expect("-"+b, "-"+c)
				if n := len(next.open(http.StateIdle)); n > 0 {
					t.Errorf("%d connections are left open", n)
				}
			})
		})
	}
}

// An ephemeral topic is deleted at the old cluster when its nsqd moves to the new one.
func TestNsqdFollowsTheNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next := startSite(t, "old", a), startSite(t, "new", "")
		consumer, dns := consumeFrom(t, old, threeNames...)
		time.Sleep(time.Second)
		consumer.expect("+" + a)
		dns.target.Store(next)
		time.Sleep(90 * time.Second)
		old.set(func() { old.nsqds = "" })
		time.Sleep(time.Second)
		consumer.set(func() { clear(consumer.connected); consumer.calls = nil })
		next.set(func() { next.nsqds = a })
		time.Sleep(nextPoll)
		consumer.expect("+" + a)
	})
}

// When the servers behind a moved name fail, the next poll looks for their successors.
func TestNamesMoveTwice(t *testing.T) {
	for _, isDNSDown := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			second := startSite(t, "second", b)
			consumer, dns := consumeFrom(t, startSite(t, "first", a), threeNames[0])
			if n := dns.dials.Load(); n != 2 {
				t.Errorf("%d connections at the start, want one for the stream and one for polls", n)
			}
			dns.target.Store(second)
			for began := time.Now(); consumer.attemptsAt(b) == 0 && time.Since(began) < 90*time.Second; {
				time.Sleep(time.Second)
			}
			consumer.expect("+"+a, "+"+b)
			second.set(func() { second.lookupStatus = http.StatusBadGateway })
			if dns.target.Store(nil); !isDNSDown {
				dns.target.Store(startSite(t, "third", c))
			}
			if time.Sleep(2 * nextPoll); !isDNSDown {
				consumer.expect("+" + c)
			}
			if n := len(second.open(http.StateIdle)); n > 0 {
				t.Errorf("%d connections are left open", n)
			}
		})
	}
}

// There is no stream. The polled servers change, and then the names lead to their former cluster.
func TestRedialComparesWithTheLastSuccessfulPoll(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*site)
		want   []string
	}{
		"they become nsqlookupds": {func(s *site) { s.cluster = "" }, []string{"+" + a, "+" + b}},
		"they fail":               {func(s *site) { s.lookupStatus = http.StatusBadGateway }, []string{"+" + a}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				polled := startSite(t, "own", a)
				polled.watchStatus = http.StatusServiceUnavailable
				consumer, dns := consumeFrom(t, polled, threeNames[0])
				polled.set(func() { tt.change(polled) })
				dns.target.Store(startSite(t, "own", b))
				time.Sleep(time.Minute)
				consumer.expect(tt.want...)
			})
		})
	}
}

func TestWhichRedialsHaveReachedOtherServers(t *testing.T) {
	of := func(cluster string, producers ...string) listing {
		return listing{cluster: cluster, producers: producers}
	}
	for name, tt := range map[string]struct {
		redialed, polled listing
		want             bool
	}{
		"another cluster without the topic": {of("new"), of("old", a), true},
		"the same cluster with more nsqds":  {of("own", a, b), of("own", a), false},
		"nsqlookupds with more nsqds":       {of("", a, b), of("", a), true},
		"nsqlookupds with fewer nsqds":      {of("", a), of("", a, b), false},
	} {
		if got := isFromOtherServers(tt.redialed, tt.polled, withoutStream); got != tt.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// The nsqd is in both clusters, and the new one has missed the deletion of its topic.
func TestOutdatedMovedServerDoesNotRecreateATopic(t *testing.T) {
	for _, header := range []string{"X-Raftlookup-Last-Contact: 60000", "X-Raftlookup-Overlay: true"} {
		synctest.Test(t, func(t *testing.T) {
			old, next := startSite(t, "old", a), startSite(t, "new", a)
			next.header = header
			consumer, dns := consumeFrom(t, old, threeNames...)
			time.Sleep(time.Second)
			dns.target.Store(next)
			time.Sleep(90 * time.Second)
			consumer.expect("+" + a)
			old.set(func() { old.nsqds = "" })
			time.Sleep(2 * time.Second)
			before := consumer.attemptsAt(a)
			time.Sleep(goNSQReconnect - 3*time.Second)
			if n := consumer.attemptsAt(a) - before; n > 0 {
				t.Errorf("%s: %d attempts to connect after the deletion", header, n)
			}
			consumer.expect("-" + a)
		})
	}
}

// The stream stays with the old cluster, but the polls' connections end and lead to nsqlookupds.
func TestMovedPollsLoseTheirConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := startSite(t, "old", a)
		consumer, dns := consumeFrom(t, old, threeNames...)
		time.Sleep(time.Second)
		dns.target.Store(startSite(t, "", b))
		time.Sleep(90 * time.Second)
		for _, conn := range old.open(http.StateIdle) {
			conn.Close()
		}
		time.Sleep(10 * time.Minute)
		consumer.expect("+"+a, "+"+b)
	})
}

// A new connection may reach another replica of the same cluster, which has missed a deletion. A proxy
// may hide the cluster's ID.
func TestRedialIgnoresTheSameCluster(t *testing.T) {
	for _, cluster := range []string{"own", ""} {
		synctest.Test(t, func(t *testing.T) {
			followed, behind := startSite(t, cluster, a), startSite(t, cluster, a+" "+b)
			followed.watchStatus = 0
			consumer, dns := consumeFrom(t, followed, threeNames...)
			time.Sleep(time.Second)
			dns.target.Store(behind)
			dns.dials.Store(0)
			time.Sleep(9 * time.Minute)
			consumer.expect("+" + a)
			if n, open := dns.dials.Load(), len(behind.open(http.StateIdle)); n > 2*12 || open > 0 {
				t.Errorf("%d connections in nine minutes, of which %d are open", n, open)
			}
		})
	}
}

// A response without a cluster ID is no sign of other servers unless it lists producers, because a
// proxy may have replaced a 404. Nor do other servers count once they turn out to be the same cluster.
func TestRedialDoubtsAMissingClusterID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		consumer, dns := consumeFrom(t, startSite(t, "own", a), threeNames...)
		time.Sleep(time.Second)
		proxy := startSite(t, "", "")
		dns.target.Store(proxy)
		time.Sleep(90 * time.Second)
		if n := len(proxy.open(http.StateIdle)); n > 0 {
			t.Errorf("%d connections are open", n)
		}
		proxy.set(func() { proxy.nsqds = b })
		time.Sleep(90 * time.Second)
		proxy.set(func() { proxy.cluster, proxy.nsqds = "own", c })
		time.Sleep(90 * time.Second)
		consumer.expect("+"+a, "+"+b, "-"+b)
	})
}

// An outdated response would make the consumer connect, and so recreate the topic.
func TestDeletionWhileDNSIsDown(t *testing.T) {
	for _, haveMoved := range []bool{false, true} {
		for at := time.Duration(0); at < redialInterval; at += 4 * time.Second {
			synctest.Test(t, func(t *testing.T) {
				old, next := startSite(t, "old", a), startSite(t, "new", b)
				old.watchStatus = http.StatusServiceUnavailable
				next.watchStatus = old.watchStatus
				consumer, dns := consumeFrom(t, old, threeNames[0])
				if time.Sleep(time.Second); haveMoved {
					dns.target.Store(next)
				}
				time.Sleep(50 * time.Second)
				dns.target.Store(nil)
				synctest.Sleep(at)
				old.set(func() { old.nsqds = "" })
				next.set(func() { next.nsqds = "" })
				before := consumer.attemptsAt(a) + consumer.attemptsAt(b)
				time.Sleep(10 * time.Second)
				if n := consumer.attemptsAt(a) + consumer.attemptsAt(b) - before; n > 0 {
					t.Errorf("names moved: %t; %d attempts to connect after a deletion at %v", haveMoved, n, at)
				}
			})
		}
	}
}

func TestRedialWithHTTP2(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	transport := &http.Transport{}
	transport.CloseIdleConnections() // This sets up HTTP/2, as the first request would.
	transport.TLSClientConfig.RootCAs = x509.NewCertPool()
	transport.TLSClientConfig.RootCAs.AddCert(server.Certificate())
	client := cloneClient(&http.Client{Transport: transport})
	defer client.CloseIdleConnections()
	resp, err := client.Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
}

// While no new connection can be made, because DNS is down or a certificate has expired, a failover
// depends on the connections that polls have left open.
func TestFailoverWithoutNewConnections(t *testing.T) {
	for _, ownsClient := range []bool{false, true} {
		for start := 30 * time.Second; start < 100*time.Second; start += 5 * time.Second {
			synctest.Test(t, func(t *testing.T) {
				replicas, dns := startSite(t, "own", a), &names{}
				dns.target.Store(replicas)
				t.Cleanup(func() { time.Sleep(requestTimeout) }) // A dial outlives its request.
				client := &http.Client{Transport: &http.Transport{DialContext: dns.dial}}
				cfg := Config{Topic: "orders", Addresses: threeNames, Client: client}
				if ownsClient {
					cfg.Client = nil
				}
				d, err := New(cfg)
				if err != nil {
					t.Fatal(err)
				}
				listings, consumer := make(chan listing), newFakeConsumer(t)
				s := newSource(d, listings)
				s.client = client
				go s.run(t.Context())
				go newConnector(d, consumer).run(t.Context(), listings)

				time.Sleep(start)
				dns.target.Store(nil)
				time.Sleep(2 * time.Minute)
				replicas.set(func() { replicas.crashed, replicas.nsqds = replicas.streams, a+" "+b })
				time.Sleep(3 * time.Second)
				consumer.expect("+"+a, "+"+b)
				replicas.set(func() {
					if replicas.streams != replicas.crashed+1 {
						t.Errorf("after an outage from %v, the consumer follows no other replica", start)
					}
				})
			})
		}
	}
}
