package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// restoreCounter counts the restores whose body was read without an error.
type restoreCounter struct {
	Operations
	restores atomic.Int32
}

func (c *restoreCounter) RestoreBackup(
	_ context.Context, _ fsm.Requester, body io.Reader, _ api.RestoreOptions,
) (api.RestoreReport, error) {
	_, err := io.Copy(io.Discard, body)
	if err == nil {
		c.restores.Add(1)
	}
	return api.RestoreReport{}, err
}

// lateListener returns each connection only after its client has closed it, as after a pause.
type lateListener struct {
	net.Listener
	t *testing.T
}

func (l lateListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if secure, ok := conn.(*tls.Conn); ok {
		err = secure.HandshakeContext(l.t.Context())
	}
	if err == nil {
		waitUntil(l.t, "the client closes", func() bool { return host.PeerClosed(conn) })
	}
	return conn, err
}

func waitUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	eventually.True(t, patience, what, func() error {
		if !done() {
			return errors.New("not yet")
		}
		return nil
	})
}

func postRequest(target, protocol, body string) string {
	return fmt.Sprintf("POST %s %s\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", target, protocol, len(body), body)
}

// sendLate sends a request that the server reads only after the client has closed or half-closed
// the connection. It returns the number of writes that reached the replica, and the response.
func sendLate(t *testing.T, cfg Config, secure *tls.Config, request string, halfClose bool) (int, string) {
	t.Helper()
	replica, restorer := newFakeReplica(t), &restoreCounter{}
	replica.Operations = restorer
	replica.onChange = context.Cause
	replica.raise(t)
	replica.apply(t, fsm.CreateChannel("t", "c"))
	logger, log := newLog(slog.LevelInfo)
	cfg.Replica, cfg.Logger = replica, logger
	l, err := hostOf(t).Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if secure != nil {
		l = tls.NewListener(l, secure)
	}
	s := &running{Server: New(cfg)}
	defer s.shut()
	go func() { _ = s.Serve(lateListener{l, t}) }()

	socket := dial(t, l.Addr().String())
	c := socket
	if secure != nil {
		c.Conn = tls.Client(socket.Conn, secure)
	}
	c.send(request)
	response := ""
	if halfClose {
		socket.closeWrite()
		response = c.receive()
	} else {
		_ = c.Close()
	}
	waitUntil(t, "the request ends", func() bool { return strings.Contains(log.String(), " POST /") })
	return len(replica.takeProposed()) + int(restorer.restores.Load()), response
}

func TestAbandonedWrites(t *testing.T) {
	source := httptest.NewTLSServer(nil)
	source.Close()
	secure := &tls.Config{
		Certificates:           source.TLS.Certificates,
		InsecureSkipVerify:     true,
		SessionTicketsDisabled: true,
	}
	check := func(t *testing.T, secure *tls.Config) {
		t.Helper()
		for _, request := range []string{
			postRequest("/topic/delete?topic=t", "HTTP/1.1", ""),
			postRequest("/topic/delete?topic=t", "HTTP/1.0", ""),
			postRequest("/topic/delete?topic=t", "HTTP/1.1", "ignored"),
			postRequest("/channel/delete?topic=t&channel=c", "HTTP/1.1", ""),
			postRequest("/topic/tombstone?topic=t&node=n:1", "HTTP/1.1", ""),
			postRequest("/producer/drain?node=n:1", "HTTP/1.1", ""),
			postRequest(applyPath, "HTTP/1.1", `{"action":"delete","topic":"t"}`),
			postRequest(restorePath, "HTTP/1.1", "backup"),
		} {
			if writes, _ := sendLate(t, Config{}, secure, request, false); writes != 0 {
				t.Errorf("%q ran although its client had gone", request)
			}
			writes, response := sendLate(t, Config{}, secure, request, true)
			// The drain names an unknown nsqd.
			responded := strings.Contains(response, " 200 OK\r\n") || strings.Contains(response, "NODE_NOT_FOUND")
			if writes != 1 || !strings.HasPrefix(response, "HTTP/1.") || !responded {
				t.Errorf("%q after a half-close: %d writes, response %q", request, writes, response)
			}
		}
	}
	for name, config := range map[string]*tls.Config{"plain": nil, "TLS": secure} {
		t.Run("simulated "+name, func(t *testing.T) { inVirtualTime(t, func(t *testing.T) { check(t, config) }) })
		if runtime.GOOS == "linux" {
			t.Run("real "+name, func(t *testing.T) { check(t, config) })
		}
	}
}

func TestWritesThatOutliveTheirClient(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		for _, target := range []string{"/topic/create?topic=u", "/channel/create?topic=u&channel=c"} {
			request := postRequest(target, "HTTP/1.1", "")
			if writes, _ := sendLate(t, Config{}, nil, request, false); writes != 1 {
				t.Errorf("%s: %d writes, want 1", target, writes)
			}
		}
	})
}

// TCP retransmits a delayed request first, and the FIN only after the acknowledgement.
func TestCloseArrivesAfterDelayedWrite(t *testing.T) {
	const deletion = `{"action":"delete","topic":"t"}`
	apply := postRequest(applyPath, "HTTP/1.1", deletion)
	for name, parts := range map[string][2]string{
		"request": {"", postRequest("/topic/delete?topic=t", "HTTP/1.1", "")},
		"body":    {strings.TrimSuffix(apply, deletion), deletion},
	} {
		inVirtualTime(t, func(t *testing.T) {
			replica := newFakeReplica(t)
			c := dial(t, start(t, Config{Replica: replica}).addr)
			c.send(parts[0])
			time.Sleep(2 * suspectSilence)
			c.send(parts[1])
			time.Sleep(finWait / 2)
			_ = c.Close()
			time.Sleep(2 * probeWait)
			if proposed := replica.takeProposed(); len(proposed) > 0 {
				t.Errorf("delayed %s: proposed %+v", name, proposed)
			}
		})
	}
}

func TestClientClosesDuringWrite(t *testing.T) {
	// After a pause, the client has already passed one probe when it closes.
	for _, mode := range []struct{ halfClose, wasPaused bool }{{}, {true, false}, {false, true}, {true, true}} {
		halfClose, paused := mode.halfClose, func(time.Time) bool { return mode.wasPaused }
		inVirtualTime(t, func(t *testing.T) {
			replica, result := newFakeReplica(t), make(chan error, 1)
			replica.onChange = func(ctx context.Context) error {
				time.Sleep(2 * probeWait)
				result <- ctx.Err()
				return ctx.Err()
			}
			c := dial(t, start(t, Config{Replica: replica, Paused: paused}).addr)
			c.send(postRequest("/topic/delete?topic=t", "HTTP/1.1", ""))
			synctest.Wait()
			time.Sleep(probeWait / 2)
			if !halfClose {
				_ = c.Close()
			} else if c.closeWrite(); !strings.HasPrefix(c.receive(), "HTTP/1.1 200 OK\r\n") {
				t.Error("the write failed after a half-close")
			}
			if err := <-result; (err == nil) != halfClose {
				t.Errorf("%+v: the write's context ended with %v", mode, err)
			}
		})
	}
}

// A client that still waits after a pause notices no difference, also when it uses its connection again.
func TestWritesAfterAPause(t *testing.T) {
	check := func(t *testing.T) {
		t.Helper()
		replica := newFakeReplica(t)
		paused := func(time.Time) bool { return true }
		c := dial(t, start(t, Config{Replica: replica, Paused: paused}).addr)
		const target = "/topic/delete?topic=t"
		c.send(strings.Repeat(postRequest(target, "HTTP/1.1", ""), 6) + postRequest(target, "HTTP/1.0", ""))
		responses := c.receive()
		if strings.Count(responses, "\r\n\r\nHTTP/1.") != 6 || strings.Count(responses, " 200 OK\r\n") != 7 ||
			!strings.HasPrefix(responses, "HTTP/1.1 ") || len(replica.takeProposed()) != 7 {
			t.Errorf("responses %q", responses)
		}
	}
	t.Run("simulated", func(t *testing.T) { inVirtualTime(t, check) })
	t.Run("real", check)
}

// A proxy may stop sending a body once the response has begun.
func TestUploadAfterAPauseIsNotProbed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		paused := func(time.Time) bool { return true }
		c := dial(t, start(t, Config{Replica: newFakeReplica(t), Paused: paused}).addr)
		c.send(strings.TrimSuffix(postRequest(applyPath, "HTTP/1.1", `{"action":"delete","topic":"t"}`), "}"))
		_ = c.Conn.SetReadDeadline(time.Now().Add(2 * probeWait))
		if n, err := c.Conn.Read(make([]byte, 1)); n > 0 {
			t.Errorf("the response began before the body had ended, with error %v", err)
		}
	})
}

// opaqueConn is a socket about which the kernel tells nothing.
type opaqueConn struct{ net.Conn }

type opaqueSocket struct{ syscall.RawConn }

func (opaqueConn) SyscallConn() (syscall.RawConn, error) { return opaqueSocket{}, nil }
func (opaqueSocket) Control(func(uintptr)) error         { return nil }

// Where the kernel cannot tell, a client that has closed its sending side is gone only if sending fails.
func TestAbandonedWriteWithoutTheKernelsHelp(t *testing.T) {
	s := New(Config{Replica: newFakeReplica(t)})
	defer func() { _ = s.Close(t.Context()) }()
	for _, gone := range []bool{false, true} {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		if gone {
			_ = far.Close()
		}
		closed, cancel := context.WithCancel(t.Context())
		cancel()
		m := monitorClient(closed, &clientConn{Conn: opaqueConn{near}, server: s}, func() {})
		if got := m.hasGone(); m.stop() != gone || got != gone {
			t.Errorf("gone is %v, want %v", got, gone)
		}
		_ = near.Close()
	}
	// A request that was not read from a socket has neither a connection nor a body.
	w := httptest.NewRecorder()
	r, _ := http.NewRequest("POST", "/topic/delete?topic=t", nil)
	if s.handler.ServeHTTP(w, r); w.Code != http.StatusOK {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

// The probe of a half-closed client has a write deadline of its own, because that of net/http may have passed.
func TestClientHalfClosesAfterTheWriteTimeout(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		replica := newFakeReplica(t)
		replica.onChange = func(ctx context.Context) error {
			time.Sleep(4 * ample)
			return ctx.Err()
		}
		c := dial(t, start(t, Config{Replica: replica, WriteTimeout: ample}).addr)
		c.send(postRequest("/topic/delete?topic=t", "HTTP/1.1", ""))
		time.Sleep(2 * ample)
		c.closeWrite()
		if got := c.receive(); !strings.HasPrefix(got, "HTTP/1.1 200 OK\r\n") {
			t.Errorf("got %q", got)
		}
	})
}
