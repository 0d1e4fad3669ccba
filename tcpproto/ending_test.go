package tcpproto

import (
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestDetachCause(t *testing.T) {
	for name, tc := range map[string]struct {
		endFacts
		want cause
	}{
		"the client hangs up":             {endFacts{eof: true}, causeNone},
		"evicted":                         {endFacts{evicted: true}, causeEvicted},
		"evicted as it hung up":           {endFacts{evicted: true, eof: true}, causeEvicted},
		"refused":                         {endFacts{unavailable: true}, causeUnavailable},
		"reset, timeout or write error":   {endFacts{}, causeBroken},
		"late":                            {endFacts{eof: true, last: responseLate}, causeLate},
		"pending":                         {endFacts{eof: true, last: responsePending}, causePending},
		"paused":                          {endFacts{eof: true, paused: true}, causePaused},
		"the last answer unread":          {endFacts{eof: true, unread: true}, causeUnread},
		"a broken protocol":               {endFacts{invalid: true}, causeNone},
		"a broken protocol after a pause": {endFacts{invalid: true, paused: true, last: responseLate}, causeNone},
		"a broken protocol, but evicted":  {endFacts{invalid: true, evicted: true}, causeEvicted},
		"everything that speaks for doubt": {endFacts{
			eof:    true,
			last:   responsePending,
			paused: true,
			unread: true,
		}, causePending},
	} {
		if got := detachCause(tc.endFacts); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestDefaultConfig(t *testing.T) {
	s := New(Config{Open: (&fakeReplica{}).open})
	if s.cfg.lateResponse != lateResponse || s.cfg.Paused(time.Time{}) {
		t.Errorf("late after %s, paused: %v", s.cfg.lateResponse, s.cfg.Paused(time.Time{}))
	}
}

func TestBrokenProtocolCloses(t *testing.T) {
	for _, say := range []string{"NOP\n", "IDENTIFY\n", "REGISTER\n", "REGISTER $\n",
		"REGISTER t $\n", strings.Repeat("x", 5000)} {
		r := &fakeReplica{opened: make(chan *fakeSession, 1)}
		_, addr := start(t, Config{Open: r.open, Paused: func(time.Time) bool { return true }})
		nc := dialIdentified(t, addr)
		send(t, nc, say)
		ends(t, <-r.opened, "CLOSE")
	}
}

// After E_PENDING or a late response, a disconnect detaches the session, until a later command gets
// a timely response.
func TestLastResponse(t *testing.T) {
	type step struct {
		took    time.Duration
		pending bool
		err     error
	}
	good, late, pending := step{}, step{took: lateResponse}, step{pending: true}
	for name, tc := range map[string]struct {
		steps []step
		want  string
	}{
		"good":                  {[]step{good}, "CLOSE"},
		"just in time":          {[]step{{took: lateResponse - 1}}, "CLOSE"},
		"late":                  {[]step{late}, "DETACH"},
		"late, then good":       {[]step{late, good}, "CLOSE"},
		"late twice":            {[]step{late, late}, "DETACH"},
		"good, then late":       {[]step{good, late}, "DETACH"},
		"pending":               {[]step{pending}, "DETACH"},
		"pending, then good":    {[]step{pending, good}, "CLOSE"},
		"pending, then late":    {[]step{pending, late}, "DETACH"},
		"late and pending":      {[]step{{took: time.Second, pending: true}}, "DETACH"},
		"good, then pending":    {[]step{good, pending}, "DETACH"},
		"pending, good, refuse": {[]step{pending, good, {err: errFake}}, "DETACH"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, n := newPipeListener(), 0
				r := &fakeReplica{
					opened: make(chan *fakeSession, 1),
					change: func(string) (bool, error) {
						s := tc.steps[n]
						n++
						time.Sleep(s.took)
						return s.pending, s.err
					},
				}
				serve(t, Config{Open: r.open, lateResponse: lateResponse}, l)
				nc := l.dial(t)
				send(t, nc, magicV1+identify(identifyBody))
				expect(t, nc, testGreetingJSON)
				for range tc.steps {
					send(t, nc, "REGISTER t\n")
					if _, err := io.ReadFull(nc, make([]byte, 4+len("OK"))); err != nil {
						t.Fatal(err)
					}
					drain(nc)
				}
				_ = nc.Close()
				ends(t, <-r.opened, tc.want)
			})
		})
	}
}

// drain reads the rest of a response.
func drain(nc net.Conn) {
	_ = nc.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, _ = io.Copy(io.Discard, nc)
	_ = nc.SetReadDeadline(time.Time{})
}

// pauses implements Config.Paused from the time at which the last pause ended.
type pauses struct {
	mu    sync.Mutex
	ended time.Time
}

func (p *pauses) now() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = time.Now()
}

func (p *pauses) since(t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.ended.IsZero() && !p.ended.Before(t)
}

// After a process pause, a disconnect detaches the session until the client sends another command,
// which proves that a response written after the pause arrived in time.
func TestPaused(t *testing.T) {
	for name, tc := range map[string]struct {
		steps string // P ends a process pause; p is a PING and its response
		want  string
	}{
		"never":                        {"pp", "CLOSE"},
		"after the last answer":        {"ppP", "DETACH"},
		"before the last command":      {"pPp", "DETACH"},
		"before the last but one":      {"Ppp", "CLOSE"},
		"after IDENTIFY alone":         {"P", "DETACH"},
		"before the only PING":         {"Pp", "DETACH"},
		"again and again":              {"PpPpp", "CLOSE"},
		"again, after the last answer": {"PppP", "DETACH"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, p := newPipeListener(), &pauses{}
				r := &fakeReplica{opened: make(chan *fakeSession, 1)}
				serve(t, Config{Open: r.open, Paused: p.since}, l)
				nc := l.dial(t)
				send(t, nc, magicV1+identify(identifyBody))
				expect(t, nc, testGreetingJSON)
				for _, s := range tc.steps {
					time.Sleep(time.Second)
					if s == 'P' {
						p.now()
						continue
					}
					send(t, nc, "PING\n")
					expect(t, nc, "OK")
				}
				time.Sleep(time.Second)
				_ = nc.Close()
				ends(t, <-r.opened, tc.want)
			})
		})
	}
}

// While the process is paused an nsqd may connect, send IDENTIFY and give up.
func TestPausedBeforeAccept(t *testing.T) {
	for before, want := range map[time.Duration]string{
		time.Millisecond: "DETACH", dialTime: "DETACH", dialTime + time.Millisecond: "CLOSE",
	} {
		synctest.Test(t, func(t *testing.T) {
			l, p := newPipeListener(), &pauses{}
			r := &fakeReplica{opened: make(chan *fakeSession, 1)}
			serve(t, Config{Open: r.open, Paused: p.since}, l)
			p.now()
			time.Sleep(before)
			nc := l.dial(t)
			send(t, nc, magicV1+identify(identifyBody))
			expect(t, nc, testGreetingJSON)
			_ = nc.Close()
			ends(t, <-r.opened, want)
		})
	}
}

// brokenConn fails with a given error.
type brokenConn struct {
	net.Conn
	err error
}

func (c brokenConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if errors.Is(err, io.EOF) {
		err = c.err
	}
	return n, err
}

// A session is closed only after a clean EOF. Any other error detaches it.
func TestBrokenConnections(t *testing.T) {
	for _, err := range []error{
		&net.OpError{Op: "read", Err: syscall.ECONNRESET}, &net.OpError{Op: "read", Err: syscall.ETIMEDOUT},
		&net.OpError{Op: "read", Err: syscall.EHOSTUNREACH}, io.ErrUnexpectedEOF, net.ErrClosed,
	} {
		l := newPipeListener()
		r := &fakeReplica{opened: make(chan *fakeSession, 1)}
		serve(t, Config{Open: r.open}, l)
		client, server := net.Pipe()
		l.conns <- brokenConn{server, err}
		send(t, client, magicV1+identify(identifyBody))
		expect(t, client, testGreetingJSON)
		_ = client.Close()
		ends(t, <-r.opened, "DETACH")
	}
}

// An eviction closes the connection even while the session is being opened.
func TestEvictionDuringDisconnect(t *testing.T) {
	for range 50 {
		var evict func()
		r := &fakeReplica{opened: make(chan *fakeSession, 1)}
		open := func(info fsm.ProducerInfo, e func(), _ func() time.Duration) (Session, error) {
			evict = e
			return r.open(info, e, nil)
		}
		_, addr := start(t, Config{Open: open})
		nc := dialIdentified(t, addr)
		s := <-r.opened
		evict()
		_ = nc.Close()
		ends(t, s, "DETACH")
	}
}
