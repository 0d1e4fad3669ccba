package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

func (s *running) close(t *testing.T, bound time.Duration) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), bound)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- s.Close(ctx) }()
	err := receive(t, result, "Close")
	if served := receive(t, s.served, "Serve"); served != nil {
		t.Errorf("Serve returned %v", served)
	}
	return err
}

// open returns the number of open connections.
func (s *running) open() int { return s.conns.all.Len() }

// openAll opens one stalled connection of each kind, and waits until the server has accepted them.
// If inWork is set, it also opens two with a request in progress.
func openAll(t *testing.T, s *running, inWork bool) {
	t.Helper()
	dial(t, s.addr)                                     // silent
	dial(t, s.addr).send("GET /ping HTTP/1.1\r\nHost:") // slow
	idle := dial(t, s.addr)
	idle.send("GET /ping HTTP/1.1\r\nHost: h\r\n\r\n")
	if _, err := io.ReadFull(idle, make([]byte, 10)); err != nil {
		t.Fatal(err)
	}
	n := 3
	if inWork {
		dial(t, s.addr).send("POST /topic/create?topic=t HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\nx")
		startReading(dial(t, s.addr))
		n += 2
	}
	eventually.True(t, patience, "the connections are counted", func() error {
		if got := s.open(); got != n {
			return fmt.Errorf("%d connections are open, want %d", got, n)
		}
		return nil
	})
}

func TestCloseIsImmediateWithoutRequests(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := start(t, Config{Replica: newFakeReplica(t)})
		openAll(t, s, false)
		begin := time.Now()
		if err := s.close(t, patience); err != nil {
			t.Error(err)
		}
		// net/http alone would take five seconds.
		if took := time.Since(begin); took > 3*time.Second {
			t.Errorf("took %v", took)
		}
	})
}

func TestCloseAbortsUnfinishedRequests(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		replica := newFakeReplica(t)
		replica.status = bigStatus
		log, logged := newLog(slog.LevelWarn)
		s := start(t, Config{Replica: replica, Logger: log})
		openAll(t, s, true)
		if err := s.close(t, short); err != nil {
			t.Error(err)
		}
		if n := s.open(); n != 0 {
			t.Errorf("%d connections are open", n)
		}
		if !strings.Contains(logged.String(), "aborting unfinished requests") {
			t.Errorf("log: %q", logged)
		}
	})
}

func TestCloseLetsRequestsFinish(t *testing.T) {
	replica := newFakeReplica(t)
	entered, release := make(chan struct{}), make(chan struct{})
	replica.onChange = func(ctx context.Context) error {
		close(entered)
		select {
		case <-release:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	s := start(t, Config{Replica: replica})
	c := dial(t, s.addr)
	c.send("POST /topic/create?topic=t HTTP/1.1\r\nHost: h\r\n\r\n")
	receive(t, entered, "the change")
	closed := make(chan error, 1)
	go func() { closed <- s.Close(context.Background()) }()
	receive(t, s.served, "Serve") // the listener is closed
	select {
	case err := <-closed:
		t.Fatalf("Close returned %v before the request was done", err)
	default:
	}
	close(release)
	if got := ownLines.ReplaceAllString(c.receive(), ""); got != done {
		t.Errorf("got %q", got)
	}
	if err := receive(t, closed, "Close"); err != nil {
		t.Error(err)
	}
}

func TestCloseCancelsHandlers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		replica := newFakeReplica(t)
		entered := make(chan struct{})
		wait := func(ctx context.Context) error {
			entered <- struct{}{}
			<-ctx.Done()
			return ctx.Err()
		}
		replica.onChange, replica.onRead = wait, wait
		log, logged := newLog(slog.LevelError)
		s := start(t, Config{Replica: replica, Logger: log})
		dial(t, s.addr).send("POST /topic/create?topic=t HTTP/1.1\r\nHost: h\r\n\r\n")
		receive(t, entered, "the change")
		// net/http does not notice a closed connection while there is an unread body.
		dial(t, s.addr).send("GET /topics HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\n")
		receive(t, entered, "the read")
		if err := s.close(t, short); err != nil {
			t.Error(err)
		}
		if logged.String() != "" {
			t.Errorf("a canceled request was logged as an error: %s", logged)
		}
	})
}

func TestCloseReportsStuckHandlers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		replica := newFakeReplica(t)
		entered, release := make(chan struct{}), make(chan struct{})
		replica.onChange = func(context.Context) error {
			close(entered)
			<-release
			return nil
		}
		s := start(t, Config{Replica: replica, StopTimeout: short})
		dial(t, s.addr).send("POST /topic/create?topic=t HTTP/1.1\r\nHost: h\r\n\r\n")
		receive(t, entered, "the change")
		if err := s.close(t, short); !errors.Is(err, ErrStuck) {
			t.Errorf("got %v", err)
		}
		if err := s.Close(context.Background()); !errors.Is(err, ErrStuck) {
			t.Errorf("second Close: %v", err)
		}
		close(release)
	})
}

func TestCloseBeforeServe(t *testing.T) {
	s := New(Config{Replica: newFakeReplica(t)})
	for range 2 {
		if err := s.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(l); err != nil {
		t.Error(err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the listener is not closed: %v", err)
	}
}

type brokenListener struct{ net.Listener }

var errBroken = errors.New("broken")

func (brokenListener) Accept() (net.Conn, error) { return nil, errBroken }
func (brokenListener) Close() error              { return nil }
func (brokenListener) Addr() net.Addr            { return &net.TCPAddr{} }

func TestServeReturnsTheListenersError(t *testing.T) {
	s := New(Config{Replica: newFakeReplica(t)})
	if err := s.Serve(brokenListener{}); !errors.Is(err, errBroken) {
		t.Errorf("got %v", err)
	}
	if err := s.Close(context.Background()); err != nil {
		t.Error(err)
	}
}

// A connection that is accepted during Close must not delay it.
func TestLateConnectionIsRejected(t *testing.T) {
	var c conns
	early, _ := net.Pipe()
	late, latePeer := net.Pipe()
	c.onState(early, http.StateNew)
	c.onState(early, http.StateActive)
	c.unused.Close()
	c.onState(late, http.StateNew)
	if _, err := latePeer.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the connection accepted during Close is still open: %v", err)
	}
	c.onState(late, http.StateClosed)
	_ = early.SetReadDeadline(time.Now())
	if _, err := early.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the active connection was closed too early: %v", err)
	}
	if n := c.forceClose(time.Millisecond); n != 1 {
		t.Errorf("%d connections left, want 1", n)
	}
	if _, err := early.Read(make([]byte, 1)); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("forceClose did not close the active connection: %v", err)
	}
}
