package httpapi

import (
	"context"
	"io"
	"net"
	"net/http"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// meteredListener counts what the server reads from each client.
type meteredListener struct {
	net.Listener
	read sync.Map // client address -> *atomic.Int64
}

func (l *meteredListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	n := new(atomic.Int64)
	// This replaces the counter of any earlier client that used the same port.
	l.read.Store(c.RemoteAddr().String(), n)
	return &meteredConn{c, n}, nil
}

// from returns the number of bytes read from a client that has received its response.
func (l *meteredListener) from(client net.Addr) int64 {
	n, _ := l.read.Load(client.String())
	return n.(*atomic.Int64).Load()
}

type meteredConn struct {
	net.Conn
	read *atomic.Int64
}

func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.read.Add(int64(n))
	return n, err
}

// No route reads more than its limits, or waits for a body for longer than BodyTimeout, whether it
// needs the body or not. Lingering is off, because it discards input by time and not by size.
func TestEveryRouteIsBounded(t *testing.T) {
	// A CPU profile cannot run in virtual time. While this one runs, its route fails immediately.
	if pprof.StartCPUProfile(io.Discard) == nil {
		defer pprof.StopCPUProfile()
	}
	inVirtualTime(t, checkEveryRouteIsBounded)
}

func checkEveryRouteIsBounded(t *testing.T) {
	const (
		maxHeader, maxBody = 4 << 10, 64 << 10
		// net/http drains up to 256 KiB of an unread body, both before and after the response.
		maxRead = maxHeader + maxBody + 2*256<<10 + 16<<10
	)
	f := newFakeReplica(t)
	f.status = func(context.Context) api.Status { return api.Status{} }
	// The start of an 8 MiB chunk, long enough for a route without a limit to exceed maxRead.
	largeBody := "Transfer-Encoding: chunked\r\n\r\n800000\r\n" + big[:maxRead+64<<10]
	for _, required := range []bool{false, true} {
		below, err := hostOf(t).Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		l := &meteredListener{Listener: below}
		s := &running{
			Server: New(Config{
				Replica:          f,
				TLSRequired:      required,
				MaxHeaderBytes:   maxHeader,
				MaxBodyBytes:     maxBody,
				MaxSnapshotBytes: maxBody,
				BodyTimeout:      short,
				LingerTimeout:    -time.Second,
			}),
			addr: below.Addr().String(),
		}
		go func() { _ = s.Serve(l) }()
		t.Cleanup(s.shut)
		check := func(request string) {
			c := dial(t, s.addr)
			_, _ = io.WriteString(c, request+"X: "+strings.Repeat("x", 4*maxHeader)+"\r\n\r\n")
			if got := c.receive(); !strings.HasPrefix(got, "HTTP/1.1 431 ") {
				t.Errorf("%s: response to an oversized header is %.100q, want 431", request, got)
			}
			c = dial(t, s.addr)
			c.send(request + "Content-Length: 10\r\n\r\nx")
			c.receive() // fails if the server waits for the rest
			c = dial(t, s.addr)
			_, _ = io.WriteString(c, request+largeBody)
			c.receive()
			if n := l.from(c.LocalAddr()); n > maxRead {
				t.Errorf("%s: the server read %d bytes of an oversized body", request, n)
			}
		}
		for _, route := range append(Routes(), Route{Method: http.MethodGet, Path: "/none"},
			Route{Method: http.MethodPut, Path: "/topics"}) {
			const query = "?topic=t&channel=c&node=n:1&address=a&name=n"
			check(route.Method + " " + route.Path + query + " HTTP/1.1\r\nHost: h\r\n")
		}
	}
}
