package httpapi

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// Streams and long polls share one limit, and each releases its slot however it ends.
func TestLimitOfWatches(t *testing.T) {
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateTopic("t"))
	s := start(t, Config{Replica: f, Watches: gate.NewWatches(1, slog.New(slog.DiscardHandler), nil)})
	const waiting, stream = "GET /lookup?topic=t&index=2&wait=10m", "GET /watch"
	room := func() { // waits until a blocking read is admitted
		t.Helper()
		eventually.True(t, patience, "a slot is free", func() error {
			if got := exchange(t, s.addr, "GET /lookup?topic=t&index=2&wait=1ms",
				""); !strings.HasPrefix(got, "HTTP/1.1 200") {
				return errors.New(got)
			}
			return nil
		})
	}
	for _, open := range []string{waiting, stream, waiting} {
		room()
		c := dial(t, s.addr)
		c.send(open + " HTTP/1.1\r\nHost: h\r\n\r\n")
		eventually.True(t, patience, "the request is blocked", func() error { // before another request takes its place
			if n := f.registry.Watchers(); n != 1 {
				return fmt.Errorf("%d watchers", n)
			}
			return nil
		})
		for _, other := range []string{waiting, stream} {
			if got := exchange(t, s.addr, other, ""); !strings.Contains(got,
				`{"message":"LIMIT_REACHED","reason":"this replica has reached its limit of 1 `) {
				t.Errorf("%s while %s is open: %s", other, open, got)
			}
		}
		if got := exchange(t, s.addr, "GET /lookup?topic=t&index=1", ""); !strings.HasPrefix(got, "HTTP/1.1 200") {
			t.Errorf("non-blocking read: %s", got)
		}
		_ = c.Close()
	}
	room()
	if n := f.registry.Watchers(); n > 0 {
		t.Errorf("%d rejected requests still hold a watcher", n)
	}
}

// blockingRequests are the requests that count toward -max-watches, on a replica at index 2.
var blockingRequests = []string{
	"GET /watch", "GET /watch?heartbeat=1m", "GET /lookup?topic=t&index=2&wait=10m",
	"GET /cluster/history?index=2&wait=10m",
}

// withOneSlot returns a server that admits one stream or long poll.
func withOneSlot(t *testing.T) *running {
	t.Helper()
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateTopic("t"))
	return start(t, Config{Replica: f, Watches: gate.NewWatches(1, slog.New(slog.DiscardHandler), nil)})
}

func TestRefusedWatchLosesItsConnection(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := withOneSlot(t)
		openWatch(t, s, "", "")
		for _, request := range blockingRequests {
			c := dial(t, s.addr)
			c.send(request + " HTTP/1.1\r\nHost: h\r\n\r\n")
			if got := c.receive(); !strings.HasPrefix(got, "HTTP/1.1 429") {
				t.Errorf("%s: %s", request, got)
			}
		}
	})
}

func TestIdleConnectionsAreLimited(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := start(t, Config{Replica: newFakeReplica(t), MaxIdle: 2})
		isKept := func(c client) bool {
			time.Sleep(time.Second)
			c.send("GET /ping HTTP/1.1\r\nHost: h\r\n\r\n")
			response, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil || response.StatusCode != http.StatusOK {
				t.Fatalf("%v, %v", response, err)
			}
			_ = response.Body.Close()
			return !response.Close
		}
		first := dial(t, s.addr)
		got := []bool{isKept(first), isKept(dial(t, s.addr)), isKept(dial(t, s.addr)), isKept(first)}
		_ = first.Close()
		if got = append(got, isKept(dial(t, s.addr))); fmt.Sprint(got) != "[true true false true true]" {
			t.Errorf("the connections were kept: %v", got)
		}
	})
}

func TestVanishedClientLosesItsSlot(t *testing.T) {
	for _, request := range blockingRequests {
		synctest.Test(t, func(t *testing.T) {
			network := simnet.New(1)
			f := newFakeReplica(t)
			f.apply(t, fsm.CreateTopic("t"))
			s := New(Config{Replica: f})
			l, err := network.Add("server", "10.0.0.1").Host().Listen("tcp", "10.0.0.1:4161")
			if err != nil {
				t.Fatal(err)
			}
			go func() { _ = s.Serve(l) }()
			defer (&running{Server: s}).shut()
			machine := network.Add("client", "10.0.0.2")
			conn, err := machine.Host().DialContext(t.Context(), "tcp", "10.0.0.1:4161")
			if err != nil {
				t.Fatal(err)
			}
			client{t, conn}.send(request + " HTTP/1.1\r\nHost: h\r\n\r\n")
			time.Sleep(3*time.Minute + time.Second)
			if f.registry.Watchers() != 1 {
				t.Errorf("%s has ended although its client is there", request)
			}
			machine.PowerOff()
			if time.Sleep(2 * time.Minute); f.registry.Watchers() != 0 {
				t.Errorf("%s outlives its client by two minutes", request)
			}
		})
	}
}

// BenchmarkWatchMemory reports the memory used by a long poll and by a stream, with and without
// TLS. The default of -max-watches is derived from it.
func BenchmarkWatchMemory(b *testing.B) {
	for _, c := range []struct{ name, path string }{{"read", "/lookup?topic=t&index=2&wait=10m"},
		{"stream", "/watch?topic=t&heartbeat=1m"}} {
		for _, secure := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/tls=%v", c.name, secure), func(b *testing.B) {
				for range b.N {
					b.ReportMetric(watchMemory(b, c.path, secure), "B/watch")
				}
			})
		}
	}
}

// watchMemory returns the server's memory per open request. With TLS, the figure includes the
// client's memory.
func watchMemory(b *testing.B, path string, secure bool) float64 {
	const clients = 2000
	f := newFakeReplica(b)
	f.apply(b, fsm.CreateTopic("t"))
	below, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	l := below
	if secure {
		l = tls.NewListener(below, &tls.Config{Certificates: []tls.Certificate{certificate(b)}})
	}
	s := &running{Server: New(Config{Replica: f})}
	go func() { _ = s.Serve(l) }()
	defer s.shut()
	before := memory()
	for range clients {
		c, err := net.Dial("tcp", below.Addr().String())
		if err != nil {
			b.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		if secure {
			c = tls.Client(c, &tls.Config{InsecureSkipVerify: true})
		}
		if _, err := fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: h\r\n\r\n", path); err != nil {
			b.Fatal(err)
		}
	}
	eventually.True(b, patience, "all requests are blocked", func() error {
		if n := f.registry.Watchers(); n < clients {
			return errors.New("some are not blocked yet")
		}
		return nil
	})
	return float64(memory()-before) / clients
}

func certificate(t testing.TB) tls.Certificate {
	t.Helper()
	ca, _, err := certs.NewAuthority("ca", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(certs.Leaf{Name: "r1", Hosts: []string{"127.0.0.1"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	made, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	return made
}
