package wrongport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

func TestHTTP(t *testing.T) {
	const response, reason = "\x00\x00\x00\x05right", "it is an nsqd"
	// The log is written before each response, and read after it.
	var log bytes.Buffer
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "hello")
	}))
	_ = s.Listener.Close()
	s.Listener = HTTP(l, []byte(response), reason,
		gate.NewRejections("HTTP", slog.New(slog.NewTextHandler(&log, nil)), nil, nil))
	s.Start()
	defer s.Close()

	nsqd, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nsqd.Close() }()
	_ = nsqd.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err := fmt.Fprintf(nsqd, "  V1IDENTIFY\n%s", strings.Repeat("x", 10_000)); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(nsqd); string(got) != response || err != nil {
		t.Errorf("an nsqd reads %q, %v", got, err)
	}
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, reason) {
		t.Errorf("log: %s", got)
	}
	for range 2 { // on one connection
		resp, err := s.Client().Get(s.URL)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(resp.Body)
		if string(got) != "hello" || err != nil {
			t.Errorf("HTTP: %q, %v", got, err)
		}
		_ = resp.Body.Close()
	}
}

// connectNsqd returns both ends of a simulated connection to the HTTP port, on which the nsqd has sent its magic.
func connectNsqd(t *testing.T) (nsqd, server net.Conn) {
	t.Helper()
	h := simnet.New(1).Add("machine", "10.0.0.1").Host()
	l, err := h.Listen("tcp", ":4161")
	if err != nil {
		t.Fatal(err)
	}
	l = HTTP(l, []byte("response"), "reason", gate.NewRejections("HTTP", slog.New(slog.DiscardHandler), nil, nil))
	t.Cleanup(func() { _ = l.Close() })
	if nsqd, err = h.DialContext(t.Context(), "tcp", "10.0.0.1:4161"); err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(nsqd, "  V1")
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = server.Close(), nsqd.Close() })
	return nsqd, server
}

// An nsqd sends its IDENTIFY in several writes before it reads. A reset would hide the response from it.
func TestNsqdMayFinishItsCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nsqd, c := connectNsqd(t)
		go func() {
			_, _ = c.Read(make([]byte, 4))
			_ = c.Close()
		}()
		for _, part := range []string{"IDENTIFY\n", "\x00\x00\x00\x02", "{}"} {
			time.Sleep(10 * time.Millisecond)
			if _, err := io.WriteString(nsqd, part); err != nil {
				t.Errorf("send %q: %v", part, err)
			}
		}
		if got, err := io.ReadAll(nsqd); string(got) != "response" || err != nil {
			t.Errorf("the nsqd reads %q, %v", got, err)
		}
	})
}

func TestNsqdThatStaysConnectedIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nsqd, c := connectNsqd(t)
		defer time.AfterFunc(time.Hour, func() { _ = nsqd.Close() }).Stop()
		began := time.Now()
		if _, err := c.Read(make([]byte, 4)); !errors.Is(err, io.EOF) || time.Since(began) > time.Second {
			t.Errorf("the server got %v after %s, want EOF at once", err, time.Since(began))
		}
	})
}
