package tcpproto

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/output"
)

// soon is an upper bound for "immediately" on a busy machine. The deadlines in these tests are much
// longer.
const soon = 3 * time.Second

func closeSoon(t *testing.T, s *Server) {
	t.Helper()
	begin := time.Now()
	if err := s.Close(); err != nil {
		t.Errorf("Close: %v", err)
	}
	if took := time.Since(begin); took > soon {
		t.Errorf("Close took %v", took)
	}
	if n := s.conns.Len(); n != 0 {
		t.Errorf("%d connections after Close", n)
	}
}

func TestCloseWithSilentConnections(t *testing.T) {
	const n = 1000
	var admitted atomic.Int64
	all := make(chan struct{})
	s, addr := start(t, Config{
		Open: (&fakeReplica{}).open,
		Admit: func() bool {
			if admitted.Add(1) == n {
				close(all)
			}
			return true
		},
	})
	conns := make([]net.Conn, n)
	for i := range conns {
		conns[i] = dial(t, addr)
	}
	wait(t, all, "all connections are accepted")
	closeSoon(t, s)
	for _, nc := range conns {
		expectEnd(t, nc)
	}
	closeSoon(t, s)
}

// A shutdown leaves the sessions open in the registry. A client that closes its connection ends its session.
func TestCloseLeavesSessions(t *testing.T) {
	r := &fakeReplica{opened: make(chan *fakeSession, 2)}
	s, addr := start(t, Config{Open: r.open})
	gone := dialIdentified(t, addr)
	goneSession := <-r.opened
	stays := dialIdentified(t, addr)
	staysSession := <-r.opened
	if n := s.conns.Len(); n != 2 {
		t.Errorf("%d connections, want 2", n)
	}
	_ = gone.Close()
	wait(t, goneSession.closed, "session closes with its client")

	closeSoon(t, s)
	expectEnd(t, stays)
	if got := staysSession.did(); len(got) != 0 {
		t.Errorf("calls %q, want none", got)
	}
}

func TestResetDetachesSession(t *testing.T) {
	r := &fakeReplica{opened: make(chan *fakeSession, 1)}
	_, addr := start(t, Config{Open: r.open})
	nc := dialIdentified(t, addr)
	if err := nc.SetLinger(0); err != nil {
		t.Fatal(err)
	}
	_ = nc.Close()
	ends(t, <-r.opened, "DETACH")
}

func TestEvict(t *testing.T) {
	r := &fakeReplica{opened: make(chan *fakeSession, 1)}
	_, addr := start(t, Config{Open: r.open})
	nc := dialIdentified(t, addr)
	session := <-r.opened
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(session.evict)
	}
	expectEnd(t, nc)
	wait(t, session.closed, "session ends after evict")
	wg.Wait()
	session.evict()
	if got, want := session.did(), []string{"DETACH"}; !slices.Equal(got, want) {
		t.Errorf("calls %q, want %q", got, want)
	}
}

func TestEvictInsideOpen(t *testing.T) {
	r := &fakeReplica{opened: make(chan *fakeSession, 1)}
	open := func(info fsm.ProducerInfo, evict func(), _ func() time.Duration) (Session, error) {
		evict()
		return r.open(info, evict, nil)
	}
	_, addr := start(t, Config{Open: open})
	nc := dial(t, addr)
	send(t, nc, magicV1+identify(identifyBody))
	expectEnd(t, nc)
	ends(t, <-r.opened, "DETACH")
}

func TestServeAfterClose(t *testing.T) {
	s := New(Config{Open: (&fakeReplica{}).open})
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(l); err != nil {
		t.Errorf("Serve: %v", err)
	}
	if _, err := l.Accept(); err == nil {
		t.Error("the listener is still open")
	}
}

// pingListener accepts connections that write to a socket with a small buffer, but read a handshake and endless
// PINGs from memory. The client cannot be relied on to send them: with a shrunken receive buffer, its kernel
// drops the server's packets and the acknowledgments in them, which can leave the server waiting in a read.
type pingListener struct{ net.Listener }

func (l pingListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	_ = nc.(*net.TCPConn).SetWriteBuffer(4096)
	return &pingConn{Conn: nc, unread: magicV1 + identify(identifyBody)}, nil
}

type pingConn struct {
	net.Conn
	unread string
}

func (c *pingConn) Read(p []byte) (int, error) {
	if c.unread == "" {
		c.unread = "PING\n"
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func TestPeerThatStopsReadingOverTCP(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &fakeReplica{opened: make(chan *fakeSession, 1)}
	serve(t, Config{Open: r.open, writeTimeout: 50 * time.Millisecond}, pingListener{l})
	_ = dial(t, l.Addr().String()).SetReadBuffer(4096)
	select {
	case session := <-r.opened:
		ends(t, session, "DETACH")
	case <-time.After(testTimeout):
		t.Fatal("no session was opened")
	}
}

// A client that keeps sending after a fatal error is disconnected before lingerTimeout.
func TestLingerIsBoundedInBytes(t *testing.T) {
	_, addr := start(t, Config{Open: (&fakeReplica{}).open, lingerTimeout: time.Hour})
	nc := dial(t, addr)
	send(t, nc, magicV1+"NOP\n")
	expect(t, nc, "E_INVALID invalid command NOP")
	flood := make([]byte, 1<<16)
	for {
		_, err := nc.Write(flood)
		var timeout net.Error
		if errors.As(err, &timeout) && timeout.Timeout() {
			t.Fatal("the client was not disconnected")
		}
		if err != nil {
			return
		}
	}
}

// The session is closed before the connection lingers.
func TestLingerDoesNotHoldTheSession(t *testing.T) {
	r := &fakeReplica{opened: make(chan *fakeSession, 1)}
	s, addr := start(t, Config{Open: r.open, lingerTimeout: time.Hour})
	nc := dialIdentified(t, addr)
	send(t, nc, "NOP\n")
	expect(t, nc, "E_INVALID invalid command NOP")
	wait(t, (<-r.opened).closed, "session closes")
	closeSoon(t, s)
	expectEnd(t, nc)
}

// Clients connect and disconnect in every state while the server closes. Close must return in time,
// and fakeSession panics if a session is ended twice.
func TestCloseDuringEverything(t *testing.T) {
	for range 20 {
		r := &fakeReplica{opened: make(chan *fakeSession, 1000)}
		s, addr := start(t, Config{Open: r.open})
		var wg sync.WaitGroup
		for _, say := range []string{"", "  V", "  V1", "  V1PING\n", "  V1IDENTIFY\n\x00", "  V1NOP\n",
			magicV1 + identify(identifyBody) + strings.Repeat("REGISTER t c\nPING\n", 200),
			magicV1 + identify(identifyBody) + "REGISTER\n"} {
			wg.Go(func() {
				nc, err := net.Dial("tcp", addr)
				if err != nil {
					return // The server has already closed.
				}
				defer func() { _ = nc.Close() }()
				_, _ = io.WriteString(nc, say)
				_, _ = io.Copy(io.Discard, nc)
			})
		}
		wg.Go(func() {
			select {
			case session := <-r.opened:
				session.evict()
			case <-time.After(10 * time.Millisecond):
			}
		})
		var closers sync.WaitGroup
		for range 3 {
			closers.Go(func() { closeSoon(t, s) })
		}
		closers.Wait()
		wg.Wait()
	}
}

// An nsqd with many topics over a limit must not flood the log.
func TestRejectedRegistrationsAreLoggedOnce(t *testing.T) {
	var out output.Text
	r := &fakeReplica{
		change: func(string) (bool, error) { return false, api.Errorf(api.ErrLimit, "there are 7 topics already") },
	}
	_, addr := start(t, Config{Open: r.open, Logger: slog.New(slog.NewTextHandler(&out, nil))})
	responses := talk(t, addr, magicV1+identify(identifyBody)+strings.Repeat("REGISTER t\n", 3))
	if len(responses) != 4 || responses[3] != "E_LIMIT REGISTER rejected: there are 7 topics already" {
		t.Errorf("responses = %q", responses)
	}
	if n := strings.Count(out.String(), "E_LIMIT"); n != 1 {
		t.Errorf("%d log lines for three rejections, want 1:\n%s", n, out.String())
	}
}

// nsqadmin and consumers log the error response, so it should name the correct HTTP address.
func TestHTTPRequest(t *testing.T) {
	var out output.Text
	_, addr := start(t, Config{Open: (&fakeReplica{}).open, Logger: slog.New(slog.NewTextHandler(&out, nil))})
	const want = "this port is for nsqds: HTTP is at b<1>:4161"
	for range 3 {
		resp, err := http.Post("http://"+addr+"/topic/create?topic=t", "",
			strings.NewReader(strings.Repeat("x", 100_000)))
		if err != nil {
			t.Fatal(err)
		}
		var response struct{ Message, Reason string }
		err = json.NewDecoder(resp.Body).Decode(&response)
		if resp.StatusCode != http.StatusBadRequest || err != nil || response.Message != "WRONG_PORT" ||
			response.Reason != want {
			t.Errorf("%s %+v %v", resp.Status, response, err)
		}
		_ = resp.Body.Close()
	}
	if n := strings.Count(out.String(), "rejected an HTTP request"); n != 1 {
		t.Errorf("%d lines of three requests:\n%s", n, out.String())
	}
}

// An nsqd with an unreachable broadcast address is logged once. An nsqd on the same machine may
// announce a loopback address.
func TestUnreachableNsqds(t *testing.T) {
	for name, tc := range map[string]struct {
		address, remote, local string
		warned                 bool
	}{
		"loopback of another machine": {"127.0.0.1", "10.0.0.9:5000", "10.0.0.1:4160", true},
		"localhost elsewhere":         {"localhost", "10.0.0.9:5000", "10.0.0.1:4160", true},
		"loopback here":               {"127.0.0.1", "127.0.0.1:5000", "127.0.0.1:4160", false},
		"loopback by our address":     {"localhost", "10.0.0.1:5000", "10.0.0.1:4160", false},
		"a URL":                       {"http://nsqd1", "127.0.0.1:5000", "127.0.0.1:4160", true},
		"a name":                      {"nsqd1", "10.0.0.9:5000", "10.0.0.1:4160", false},
	} {
		var out output.Text
		s := New(Config{Open: (&fakeReplica{}).open, Logger: slog.New(slog.NewTextHandler(&out, nil))})
		for range 2 {
			nc := addressed{
				newScript([]byte(magicV1+identify(strings.Replace(identifyBody, "10.0.0.1", tc.address, 1))), 1000),
				tc.remote, tc.local}
			s.conns.Add(nc)
			newConn(s, nc).run()
		}
		want := 0
		if tc.warned {
			want = 1
		}
		if n := strings.Count(out.String(), "consumers cannot reach this nsqd"); n != want {
			t.Errorf("%s: %d warnings, want %d:\n%s", name, n, want, out.String())
		}
	}
}

// addressed is a connection with fixed local and remote addresses.
type addressed struct {
	*scriptConn
	remote, local string
}

func (c addressed) RemoteAddr() net.Addr { return address(c.remote) }
func (c addressed) LocalAddr() net.Addr  { return address(c.local) }

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

func TestLog(t *testing.T) {
	var out output.Text
	r := &fakeReplica{opened: make(chan *fakeSession, 1)}
	s, addr := start(t, Config{
		Open:   r.open,
		Logger: slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug})),
	})
	talk(t, addr, magicV1+identify(identifyBody)+"PING\nREGISTER t c\nREGISTER \x1b[31m"+strings.Repeat("x", 1000)+"\n")
	wait(t, (<-r.opened).closed, "session closes")
	closeSoon(t, s)
	got := out.String()
	for _, want := range []string{
		`level=INFO msg="new client" client=127.0.0.1:`,
		`level=INFO msg=IDENTIFY client=127.0.0.1:`,
		`address=10.0.0.1 tcp=4150 http=4151 version=1.3.0`,
		`level=DEBUG msg=PING client=127.0.0.1:`,
		`level=DEBUG msg=REGISTER client=127.0.0.1:`,
		`topic=t channel=c`,
		`level=ERROR msg="fatal protocol error" client=127.0.0.1:`,
		`error="E_BAD_TOPIC REGISTER topic name '?[31mxxx`,
		`level=INFO msg=exiting client=127.0.0.1:`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the log does not contain %q:\n%s", want, got)
		}
	}
	if strings.Contains(got, strings.Repeat("x", 300)) {
		t.Error("a client's long name was logged in full")
	}
}
