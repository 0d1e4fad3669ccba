package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// Timeouts for tests in virtual time.
const (
	short = 50 * time.Millisecond
	ample = 500 * time.Millisecond
)

func TestSilentConnectionIsClosed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := start(t, Config{Replica: newFakeReplica(t), ReadHeaderTimeout: short})
		if got := dial(t, s.addr).receive(); got != "" {
			t.Errorf("got %q", got)
		}
	})
}

func TestSlowHeaderIsClosed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := start(t, Config{Replica: newFakeReplica(t), ReadHeaderTimeout: short})
		c := dial(t, s.addr)
		c.send("GET /ping HTTP/1.1\r\nX: ")
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			tick := time.NewTicker(time.Millisecond)
			defer tick.Stop()
			// A trickle of bytes must not extend the deadline.
			for range tick.C {
				if _, err := io.WriteString(c, "X"); err != nil {
					return
				}
			}
		}()
		got := c.receive()
		want := "REQUEST_TIMEOUT: the request line and header did not arrive within the limit of 50ms"
		if !strings.HasPrefix(got, "HTTP/1.1 408 ") || bodyOf(t, got) != want {
			t.Errorf("got %q", got)
		}
		_ = c.Close()
		receive(t, stopped, "the writer")
	})
}

func TestIdleConnectionIsClosed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := start(t, Config{Replica: newFakeReplica(t), IdleTimeout: short})
		c := dial(t, s.addr)
		c.send("GET /ping HTTP/1.1\r\nHost: h\r\n\r\n")
		if got := c.receive(); !strings.HasSuffix(got, "\r\n\r\nOK") {
			t.Errorf("got %q", got)
		}
	})
}

func TestOversizedQuery(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := start(t, Config{Replica: newFakeReplica(t)})
		get := func(n int) string { return exchange(t, s.addr, "GET /lookup?topic="+strings.Repeat("a", n), "") }
		if got := get(95 << 10); got != notFound("TOPIC_NOT_FOUND") {
			t.Errorf("below the limit: got %q", got)
		}
		if got := get(101 << 10); !strings.HasPrefix(got, "HTTP/1.1 431 ") || !strings.HasSuffix(got, "96 KiB") {
			t.Errorf("above the limit: got %q", got)
		}
		pairs := func(n int) string { return exchange(t, s.addr, "GET /lookup?topic=t"+strings.Repeat("&a", n-1), "") }
		if got := pairs(maxPairs); got != notFound("TOPIC_NOT_FOUND") {
			t.Errorf("at the parameter limit: got %q", got)
		}
		if got := pairs(maxPairs + 1); got != invalidRequest("the query exceeds the limit of 10000 parameters") {
			t.Errorf("above the parameter limit: got %q", got)
		}
	})
}

func invalidRequest(reason string) string {
	return jsonResponse("400 Bad Request", `{"message":"INVALID_REQUEST","reason":"`+reason+`"}`)
}

func TestBodyWithoutEnd(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		tooSlow := invalidRequest("the request body did not arrive within the limit of 50ms")
		s := start(t, Config{Replica: newFakeReplica(t), BodyTimeout: short})
		for _, test := range []struct{ line, want string }{
			{"GET /lookup?topic=t", tooSlow},
			{"GET /cluster/fingerprint", tooSlow},
			{"POST /topic/create?topic=t", tooSlow},
			{"GET /ping", plainResponse("OK")}, // the handler ignores the body, but net/http reads it
			{"GET /none", notFound("NOT_FOUND")},
		} {
			c := dial(t, s.addr)
			c.send(test.line + " HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\nx")
			if got := ownLines.ReplaceAllString(c.receive(), ""); got != test.want {
				t.Errorf("%s: got %q, want %q", test.line, got, test.want)
			}
		}
	})
}

func TestHugeBody(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		replica := newFakeReplica(t)
		s := start(t, Config{Replica: replica, MaxBodyBytes: 4})
		const request = "POST /topic/create?topic=t"
		got := exchange(t, s.addr, request, "5\r\n12345\r\n0\r\n\r\n")
		want := `{"message":"INVALID_REQUEST","reason":"the request body exceeds the limit of 4 bytes"}`
		if !strings.HasPrefix(got, "HTTP/1.1 400 ") || bodyOf(t, got) != want {
			t.Errorf("above the limit: got %q", got)
		}
		if got := replica.takeProposed(); len(got) != 0 {
			t.Errorf("proposed %v", got)
		}
		if got := exchange(t, s.addr, request, "4\r\n1234\r\n0\r\n\r\n"); got != done {
			t.Errorf("at the limit: got %q", got)
		}
	})
}

// The read deadline must be cleared at the end of the body, or net/http would treat its expiry as a
// disconnect.
func TestBodyDeadlineEndsWithTheBody(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		replica := newFakeReplica(t)
		replica.onChange = func(ctx context.Context) error {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(ample + short):
				return nil
			}
		}
		s := start(t, Config{Replica: replica, BodyTimeout: ample})
		if got := exchange(t, s.addr, "POST /topic/create?topic=t", "1\r\nx\r\n0\r\n\r\n"); got != done {
			t.Errorf("got %q", got)
		}
	})
}

// big exceeds the buffers of a simulated connection.
var big = strings.Repeat("x", 2<<20)

func bigStatus(context.Context) api.Status { return api.Status{Name: big} }

// startReading requests the status and reads only the first bytes of the response.
func startReading(c client) {
	c.t.Helper()
	c.send("GET /cluster/status HTTP/1.1\r\nHost: h\r\n\r\n")
	if _, err := io.ReadFull(c, make([]byte, 10)); err != nil {
		c.t.Fatal(err)
	}
}

func TestClientThatStopsReading(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		replica := newFakeReplica(t)
		replica.status = bigStatus
		s := start(t, Config{Replica: replica, WriteTimeout: ample})
		startReading(dial(t, s.addr))
		eventually.True(t, patience, "the connections are counted", func() error {
			if n := s.open(); n != 0 {
				return fmt.Errorf("%d connections are open", n)
			}
			return nil
		})
	})
}

// This exercises net/http's own write deadline, not the one that encode renews: the pipelined
// requests fit into the socket buffers, but their responses do not.
func TestClientThatNeverReads(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		replica := newFakeReplica(t)
		for i := range 2000 {
			replica.apply(t, fsm.CreateTopic(fmt.Sprintf("topic-of-no-short-name-%d", i)))
		}
		s := start(t, Config{Replica: replica, WriteTimeout: ample})
		c := dial(t, s.addr)
		c.send(strings.Repeat("GET /topics HTTP/1.1\r\nHost: h\r\n\r\n", 1000))
		eventually.True(t, patience, "the server closes the connection", func() error {
			if n := s.open(); n != 0 {
				return fmt.Errorf("%d connections are open", n)
			}
			return nil
		})
	})
}

func TestWriteTimeoutStartsWhenTheChangeIsDone(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		replica := newFakeReplica(t)
		replica.onChange = func(context.Context) error {
			time.Sleep(ample + short)
			return nil
		}
		s := start(t, Config{Replica: replica, WriteTimeout: ample})
		if got := exchange(t, s.addr, "POST /topic/create?topic=t", ""); got != done {
			t.Errorf("got %q", got)
		}
	})
}

func TestPanicEndsOneRequestOnly(t *testing.T) {
	replica := newFakeReplica(t)
	replica.onRead = func(context.Context) error { panic("injected panic") }
	log, logged := newLog(slog.LevelInfo)
	s := start(t, Config{Replica: replica, Logger: log})
	want := jsonResponse("500 Internal Server Error", `{"message":"INTERNAL_ERROR"}`)
	if got := exchange(t, s.addr, "GET /lookup?topic=t&wait=0s", ""); got != want {
		t.Errorf("got %q", got)
	}
	for _, part := range []string{"level=ERROR", "injected panic", "TestPanicEndsOneRequestOnly",
		"500 GET /lookup?topic=t"} {
		if !strings.Contains(logged.String(), part) {
			t.Errorf("no %q in the log: %s", part, logged)
		}
	}
	if got := exchange(t, s.addr, "GET /ping", ""); got != plainResponse("OK") {
		t.Errorf("afterwards: %q", got)
	}
}

func TestWriteTimeoutStartsAfterEncoding(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		replica := newFakeReplica(t)
		replica.status = func(context.Context) api.Status {
			time.Sleep(ample + short)
			return api.Status{}
		}
		s := start(t, Config{Replica: replica, WriteTimeout: ample})
		if got := exchange(t, s.addr, "GET /cluster/status", ""); !strings.HasPrefix(got, "HTTP/1.1 200 ") ||
			!strings.HasSuffix(got, "}") {
			t.Errorf("got %q", got)
		}
	})
}

func TestInvalidChangesAreNotProposed(t *testing.T) {
	replica := newFakeReplica(t)
	s := start(t, Config{Replica: replica})
	node := strings.Repeat("n", maxNodeLength)
	for _, test := range []struct {
		path string
		want []fsm.Change
	}{
		{"/topic/delete?topic=!", nil},
		{"/topic/delete?topic=", nil},
		{"/topic/delete?topic=" + name65, nil},
		{"/topic/delete?topic=" + name64, []fsm.Change{fsm.DeleteTopic(name64)}},
		{"/topic/delete?topic=*", []fsm.Change{fsm.DeleteTopic(fsm.AllTopics)}},
		{"/topic/tombstone?topic=!&node=n:1", nil},
		{"/topic/tombstone?topic=*&node=n:1", []fsm.Change{fsm.Tombstone(fsm.AllTopics, "n:1")}},
		{"/topic/tombstone?topic=t&node=n%3a1&node=x", []fsm.Change{fsm.Tombstone("t", "n:1")}},
		{"/topic/tombstone?topic=t&node=%5B::1%5D:4151", []fsm.Change{fsm.Tombstone("t", "::1:4151")}},
		{"/topic/tombstone?topic=t&node=" + node, []fsm.Change{fsm.Tombstone("t", node)}},
		{"/topic/tombstone?topic=t&node=n" + node, nil},
		{"/topic/create?topic=t", []fsm.Change{fsm.CreateTopic("t")}},
		{"/channel/create?topic=t&channel=c", []fsm.Change{fsm.CreateChannel("t", "c")}},
		{"/channel/delete?channel=c&topic=t", []fsm.Change{fsm.DeleteChannel("t", "c")}},
	} {
		if got := exchange(t, s.addr, "POST "+test.path, ""); got != done {
			t.Errorf("%s: got %q", test.path, got)
		}
		if got := replica.takeProposed(); fmt.Sprint(got) != fmt.Sprint(test.want) {
			t.Errorf("%s: proposed %v, want %v", test.path, got, test.want)
		}
	}
}

// exhaustedListener fails a number of times for lack of file descriptors, and then for good.
type exhaustedListener struct {
	net.Listener
	failures int
}

func (l *exhaustedListener) Accept() (net.Conn, error) {
	if l.failures--; l.failures < 0 {
		return nil, io.EOF
	}
	return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE}
}

func (*exhaustedListener) Addr() net.Addr { return new(net.TCPAddr) }
func (*exhaustedListener) Close() error   { return nil }

func TestAcceptErrorsAreLoggedOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		logger, log := newLog(slog.LevelWarn)
		s := start(t, Config{Replica: newFakeReplica(t), Logger: logger})
		if err := s.Serve(&exhaustedListener{failures: 10}); !errors.Is(err, io.EOF) {
			t.Error(err)
		}
		if n := strings.Count(log.String(), syscall.EMFILE.Error()); n != 1 {
			t.Errorf("%d log lines, want 1:\n%s", n, log.String())
		}
	})
}
