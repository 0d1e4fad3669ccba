package httpapi

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// paddedChange returns a change of exactly size bytes.
func paddedChange(size int) string {
	const change = `{"action":"create","topic":"t"}`
	return strings.Repeat(" ", size-len(change)) + change
}

func recordPost(ctx context.Context, s *Server, path string, body io.Reader) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, path, body))
	return w
}

func TestApplyObjectLimit(t *testing.T) {
	s := New(Config{Replica: newFakeReplica(t)})
	largest := paddedChange(maxApplyObjectBytes)
	if w := recordPost(t.Context(), s, applyPath, strings.NewReader(largest+largest)); w.Code != http.StatusOK {
		t.Errorf("at the limit: %d %s", w.Code, w.Body)
	}
	w := recordPost(t.Context(), s, applyPath, strings.NewReader(largest+" "+largest))
	if w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(w.Body.String(), "limit of 1 MiB") {
		t.Errorf("above the limit: %d %s", w.Code, w.Body)
	}
}

func TestConcurrentBodiesShareABudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeReplica(t)
		s := New(Config{Replica: f})
		s.buffered.used = maxBufferedBytes - 1000
		upload, uploader := io.Pipe()
		go recordPost(t.Context(), s, applyPath, upload)
		_, _ = io.WriteString(uploader, paddedChange(600))
		synctest.Wait()

		w := recordPost(t.Context(), s, applyPath, strings.NewReader(paddedChange(600)))
		if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "limit of 64 MiB") {
			t.Errorf("beyond the budget: %d %s", w.Code, w.Body)
		}
		if proposed := f.takeProposed(); len(proposed) > 0 {
			t.Errorf("proposed %v", proposed)
		}

		_ = uploader.Close()
		synctest.Wait()
		if w := recordPost(t.Context(), s, applyPath, strings.NewReader(paddedChange(1000))); w.Code != http.StatusOK {
			t.Errorf("after the other requests have finished: %d %s", w.Code, w.Body)
		}
	})
}

func TestConcurrentAppliesShareTheirSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeReplica(t)
		f.onChange = func(ctx context.Context) error {
			<-ctx.Done()
			return nil
		}
		s := New(Config{Replica: f})
		defer s.Close(t.Context())
		for range 3 {
			go func() {
				body := strings.NewReader(strings.Repeat(paddedChange(40), 2*maxApplying))
				if w := recordPost(t.Context(), s, applyPath, body); w.Code == http.StatusOK {
					t.Errorf("a canceled request reported success: %s", w.Body)
				}
			}()
		}
		synctest.Wait()
		if n := len(f.takeProposed()); n != maxApplying {
			t.Errorf("%d changes are in flight, want %d", n, maxApplying)
		}
	})
}

func TestApplyDeletesFirst(t *testing.T) {
	f := newFakeReplica(t)
	body := strings.Repeat(`{"action":"create","topic":"new"}`, 2*maxApplying) + `{"action":"delete","topic":"old"}`
	recordPost(t.Context(), New(Config{Replica: f}), applyPath, strings.NewReader(body))
	if i := slices.IndexFunc(f.takeProposed(), func(c fsm.Change) bool { return c.Topic == "old" }); i != 0 {
		t.Errorf("the deletion was proposed at position %d, want 0", i)
	}
}

// The upload takes longer than WriteTimeout, which net/http starts at the end of the header.
func TestSlowUploadGetsItsResponse(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := start(t, Config{Replica: newFakeReplica(t), BodyTimeout: ample + short, WriteTimeout: ample})
		c := dial(t, s.addr)
		c.send("POST /topics/apply HTTP/1.1\r\nHost: h\r\nContent-Length: 1000\r\n\r\n{")
		if got := c.receive(); !strings.Contains(got, "the limit is 550ms for each 64 KiB") {
			t.Errorf("got %q", got)
		}
	})
}

// A client that waits for 100 Continue is rejected before it has sent the body.
func TestDeclaredSizeIsRejectedImmediately(t *testing.T) {
	s := start(t, Config{Replica: newFakeReplica(t), BodyTimeout: time.Hour})
	c := dial(t, s.addr)
	c.send("POST /topics/apply HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 1000000000\r\n\r\n")
	if got := c.receive(); !strings.HasPrefix(got, "HTTP/1.1 413 ") || !strings.Contains(got, "limit of 32 MiB") {
		t.Errorf("got %q", got)
	}
}

// Many clients read only after they have sent everything. A reset would hide the reason for the rejection from them.
func TestRejectedClientMayFinishSending(t *testing.T) {
	padding := strings.Repeat("x", 20*bodyChunk)
	for name, c := range map[string]struct{ request, status string }{
		"body":   {postRequest("/topic/create?topic=t", "HTTP/1.1", padding), "400"},
		"header": {"GET /ping HTTP/1.1\r\nX: " + padding, "431"},
	} {
		inVirtualTime(t, func(t *testing.T) {
			s := start(t, Config{Replica: newFakeReplica(t), MaxBodyBytes: 4, MaxHeaderBytes: 1 << 10})
			client := dial(t, s.addr)
			for part := range slices.Chunk([]byte(c.request), bodyChunk) {
				client.send(string(part))
				time.Sleep(100 * time.Millisecond)
			}
			if got := client.receive(); !strings.HasPrefix(got, "HTTP/1.1 "+c.status) {
				t.Errorf("oversized %s: got %q", name, got)
			}
		})
	}
}

// A client can fill the send buffer with pipelined requests, which a pipe imitates by having no buffer.
func TestRejectionThatIsNeverRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer func() { _, _ = ours.Close(), theirs.Close() }()
		c := &clientConn{Conn: ours, server: New(Config{Replica: newFakeReplica(t), WriteTimeout: ample})}
		defer time.AfterFunc(time.Hour, func() { _ = theirs.Close() }).Stop()
		began := time.Now()
		c.reject(http.StatusRequestTimeout, "REQUEST_TIMEOUT", "too slow")
		if took := time.Since(began); took != ample {
			t.Errorf("the write took %s, want %s", took, ample)
		}
	})
}

func TestLingeringDoesNotDelayClose(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := startServer(t, Config{Replica: newFakeReplica(t), ReadHeaderTimeout: ample, LingerTimeout: time.Hour})
		c := dial(t, s.addr)
		c.send("GET /pi")
		if got := c.receive(); strings.Count(got, "HTTP/1.1 ") != 1 || !strings.HasPrefix(got, "HTTP/1.1 408 ") {
			t.Errorf("got %q", got)
		}
		closed := make(chan error, 1)
		go func() { closed <- s.Close(t.Context()) }()
		if err := receive(t, closed, "Close"); err != nil {
			t.Error(err)
		}
	})
}

func TestRejectedClientThatStaysConnectedIsDropped(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := start(t, Config{
			Replica:           newFakeReplica(t),
			MaxHeaderBytes:    1 << 10,
			ReadHeaderTimeout: time.Hour,
			LingerTimeout:     time.Second,
		})
		c := dial(t, s.addr)
		c.send("GET /ping HTTP/1.1\r\nX: " + strings.Repeat("x", 16<<10))
		c.receive()
		time.Sleep(time.Minute)
		_, _ = io.WriteString(c, "x") // A closed connection responds with a reset.
		time.Sleep(time.Second)
		if _, err := io.WriteString(c, "x"); err == nil {
			t.Error("the server still reads from the connection")
		}
	})
}

func TestWatchOfTheMostAndLongestTopics(t *testing.T) {
	s := start(t, quick(newFakeReplica(t)))
	var query strings.Builder
	for i := range maxWatched {
		fmt.Fprintf(&query, "&topic=%054d%%23ephemeral", i)
	}
	openWatch(t, s, "?heartbeat=1s"+query.String(), "")
}
