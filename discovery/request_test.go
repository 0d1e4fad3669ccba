package discovery

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// mortalConn drops all traffic once it is dead, as after a firewall has lost its state.
type mortalConn struct {
	net.Conn
	isDead *atomic.Bool
}

func (c mortalConn) Write(b []byte) (int, error) {
	if c.isDead.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// balancer speaks HTTP/2, with TLS or without, and lists one nsqd.
type balancer struct {
	client *http.Client

	mu    sync.Mutex
	nsqd  string
	conns []*atomic.Bool
}

func startBalancer(t *testing.T, scheme, nsqd string) *balancer {
	b := &balancer{nsqd: nsqd}
	listener := pipeListener{conns: make(chan net.Conn), done: t.Context().Done()}
	server := &httptest.Server{Listener: addressed{listener}, EnableHTTP2: true, Config: &http.Server{Handler: b}}
	var unencrypted *http.Protocols
	if scheme == "https" {
		server.StartTLS()
	} else {
		unencrypted = new(http.Protocols)
		unencrypted.SetUnencryptedHTTP2(true)
		server.Config.Protocols = unencrypted
		server.Start()
	}
	transport := server.Client().Transport.(*http.Transport)
	transport.Protocols = unencrypted
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		isDead := new(atomic.Bool)
		b.mu.Lock()
		b.conns = append(b.conns, isDead)
		b.mu.Unlock()
		listener.conns <- mortalConn{far, isDead}
		return mortalConn{near, isDead}, nil
	}
	// Tracing libraries wrap the transport like this, so the package cannot configure it.
	b.client = &http.Client{Transport: roundTripFunc(transport.RoundTrip)}
	t.Cleanup(func() {
		b.replace("")
		server.Config.Close()
	})
	return b
}

type addressed struct{ net.Listener }

func (addressed) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 443} }

func (b *balancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	replica := fakeReplica{producers: []string{b.nsqd}}
	b.mu.Unlock()
	switch {
	case r.ProtoMajor != 2:
		w.WriteHeader(http.StatusHTTPVersionNotSupported)
	case r.URL.Path == "/watch":
		w.Header().Set("Content-Type", "text/event-stream")
		for text := replica.event(); r.Context().Err() == nil; text = ":\n\n" {
			fmt.Fprint(w, text)
			_ = http.NewResponseController(w).Flush()
			sleep(r.Context(), time.Second)
		}
	default:
		fmt.Fprintf(w, `{"publishers":[{"broadcast_address":"%c","tcp_port":4150}],`, replica.producers[0][0])
		fmt.Fprint(w, replica.respond(""))
	}
}

// replace kills the existing connections, and lists another nsqd. It returns the number of connections so far.
func (b *balancer) replace(nsqd string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nsqd = nsqd
	for _, isDead := range b.conns {
		isDead.Store(true)
	}
	return len(b.conns)
}

func TestConsumerLeavesADeadHTTP2Connection(t *testing.T) {
	for _, c := range []struct{ scheme, token string }{{"https", ""}, {"http", ""}, {"http", "secret"}} {
		t.Run(c.scheme+" "+c.token, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lb := startBalancer(t, c.scheme, a)
				consumer, _ := newNet(t).begin(t, func(cfg *Config) {
					cfg.Addresses, cfg.Client, cfg.Token = []string{c.scheme + "://example.com"}, lb.client, c.token
				})
				time.Sleep(time.Minute)
				consumer.expect("+" + a)
				if n := lb.replace(b); n != 1 {
					t.Errorf("%d connections while all was well", n)
				}
				time.Sleep(10 * time.Second)
				consumer.expect("+" + b)
			})
		})
	}
}

func TestPublishersLeaveADeadHTTP2Connection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lb := startBalancer(t, "https", a)
		list, err := NewPublishers(Config{Addresses: []string{"https://example.com"}, Client: lb.client})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = list.Run(t.Context()) }()
		time.Sleep(time.Minute)
		lb.replace(b)
		time.Sleep(27 * time.Second)
		if got := list.Addresses(); !slices.Equal(got, []string{b}) {
			t.Errorf("the list is %v", got)
		}
	})
}
