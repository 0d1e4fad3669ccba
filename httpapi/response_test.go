package httpapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

func TestErrorsOfTheReplica(t *testing.T) {
	unavailable := func(text string) string {
		return jsonResponse("503 Service Unavailable", `{"message":"`+text+`"}`)
	}
	for _, test := range []struct {
		err  error
		want string
		logs bool
	}{
		{api.ErrNotReady, unavailable("NOT_READY"), false},
		{fmt.Errorf("propose: %w", api.ErrNoLeader), unavailable("NO_LEADER"), false},
		{&api.Error{Code: 418, Message: `a "quote"`}, jsonResponse("418 I'm a teapot", `{"message":"a \"quote\""}`),
			false},
		{fmt.Errorf("apply: %w", fsm.ErrChannelNotFound), notFound("CHANNEL_NOT_FOUND"), false},
		{fmt.Errorf("ring: %w", fsm.ErrIndexTooOld), jsonResponse("410 Gone", `{"message":"INDEX_TOO_OLD"}`), false},
		// the replica is stopping
		{fmt.Errorf("ask the leader: %w", context.Canceled), unavailable("REQUEST_CANCELED"), false},
		{errors.New("disk on fire"), jsonResponse("500 Internal Server Error", `{"message":"INTERNAL_ERROR"}`), true},
	} {
		replica := newFakeReplica(t)
		replica.readErr, replica.changeErr, replica.fingerprintErr = test.err, test.err, test.err
		log, logged := newLog(slog.LevelError)
		s := start(t, Config{Replica: replica, Logger: log})
		for _, line := range []string{
			// The listings pass wait, because they would otherwise return the error as plain text.
			"GET /lookup?topic=t&wait=0s", "GET /channels?topic=t&wait=0s", "GET /topics?wait=0s", "GET /nodes?wait=0s",
			"GET /debug", "GET /cluster/fingerprint",
			"POST /topic/create?topic=t", "POST /topic/delete?topic=t", "POST /topic/tombstone?topic=t&node=n:1",
			"POST /channel/create?topic=t&channel=c", "POST /channel/delete?topic=t&channel=c",
		} {
			before := len(logged.String())
			if got := exchange(t, s.addr, line, ""); got != test.want {
				t.Errorf("%v, %s: got %q, want %q", test.err, line, got, test.want)
			}
			if logs := strings.Contains(logged.String()[before:], test.err.Error()); logs != test.logs {
				t.Errorf("%v, %s: logged %v, want %v", test.err, line, logs, test.logs)
			}
		}
		// An invalid request is reported before any error from the replica.
		if got := exchange(t, s.addr, "GET /lookup", ""); got != badRequest("MISSING_ARG_TOPIC") {
			t.Errorf("%v: got %q", test.err, got)
		}
	}
}

func TestHealth(t *testing.T) {
	replica := newFakeReplica(t)
	s := start(t, Config{Replica: replica})
	for _, path := range []string{"/livez", "/readyz"} {
		if got := exchange(t, s.addr, "GET "+path, ""); got != plainResponse("OK") {
			t.Errorf("%s: got %q", path, got)
		}
	}
	replica = newFakeReplica(t)
	replica.notReady = "no leader for 31 s"
	s = start(t, Config{Replica: replica})
	if got := exchange(t, s.addr, "GET /livez", ""); got != plainResponse("OK") {
		t.Errorf("got %q", got)
	}
	want := jsonResponse("503 Service Unavailable", `{"message":"no leader for 31 s"}`)
	if got := exchange(t, s.addr, "GET /readyz", ""); got != want {
		t.Errorf("got %q", got)
	}
}

func TestStatus(t *testing.T) {
	replica := newFakeReplica(t)
	replica.status = func(context.Context) api.Status { return api.Status{Name: "r1"} }
	s := start(t, Config{Replica: replica})
	if got := exchange(t, s.addr, "GET /cluster/status", ""); !strings.Contains(got, `{"name":"r1",`) {
		t.Errorf("got %q", got)
	}
}

func TestStatusEndsWhenTheClientLeaves(t *testing.T) {
	replica := newFakeReplica(t)
	asked, ended := make(chan bool, 1), make(chan bool, 1)
	replica.status = func(ctx context.Context) api.Status {
		asked <- true
		<-ctx.Done()
		ended <- true
		return api.Status{}
	}
	c := dial(t, start(t, Config{Replica: replica}).addr)
	c.send("GET /cluster/status HTTP/1.1\r\nHost: h\r\n\r\n")
	receive(t, asked, "the request")
	_ = c.Close()
	receive(t, ended, "the end of the request")
}

func TestFingerprint(t *testing.T) {
	replica := newFakeReplica(t)
	first := replica.registry.State()
	replica.apply(t, fsm.CreateTopic("t"))
	newest := replica.registry.State()
	s := start(t, Config{Replica: replica})
	ok := func(state *fsm.State) string {
		return okJSON(fmt.Sprintf(`{"index":%d,"fingerprint":"%s"}`, state.Index(), state.Fingerprint()))
	}
	for _, test := range []struct{ query, want string }{
		{"", ok(newest)},
		{"?index=0", ok(newest)},
		{"?index=1", ok(first)},
		{"?index=2", ok(newest)},
		{"?index=1&index=2", ok(first)},
		{"?index", badRequest("INVALID_ARG_INDEX")},
		{"?index=", badRequest("INVALID_ARG_INDEX")},
		{"?index=-1", badRequest("INVALID_ARG_INDEX")},
		{"?index=1x", badRequest("INVALID_ARG_INDEX")},
		{"?index=18446744073709551616", badRequest("INVALID_ARG_INDEX")},
		{"?index=1;", badRequest("INVALID_REQUEST")},
	} {
		if got := exchange(t, s.addr, "GET /cluster/fingerprint"+test.query, ""); got != test.want {
			t.Errorf("%q: got %q, want %q", test.query, got, test.want)
		}
	}
}

func TestRequestLog(t *testing.T) {
	log, logged := newLog(slog.LevelInfo)
	s := start(t, Config{Replica: newFakeReplica(t), Logger: log})
	for line, want := range map[string]string{
		"GET /ping":                    `200 GET /ping`,
		"GET /lookup?topic=x":          `404 GET /lookup\?topic=x`,
		"POST /topic/create?topic=a+b": `400 POST /topic/create\?topic=a\+b`,
		"GET /none?x":                  `404 GET /none\?x`,
		"PUT /ping":                    `405 PUT /ping`,
		"GET /topics?index=1&wait=5ms": `200 GET /topics\?index=1&wait=5ms`,
	} {
		exchange(t, s.addr, line, "")
		form := regexp.MustCompile(`level=INFO msg="` + want + ` \(127\.0\.0\.1:[0-9]+\) [0-9.]+(ns|µs|ms|s)"`)
		if !form.MatchString(logged.String()) {
			t.Errorf("no match for %s in the log:\n%s", form, logged)
		}
	}
}

func TestNetHTTPsWarningsAreLogged(t *testing.T) {
	log, logged := newLog(slog.LevelWarn)
	s := New(Config{Replica: newFakeReplica(t), Logger: log})
	s.http.ErrorLog.Print("http: something odd")
	if !strings.Contains(logged.String(), `level=WARN msg="http: something odd"`) {
		t.Errorf("log: %s", logged)
	}
}

// nullWriter discards the response.
type nullWriter struct{ header http.Header }

func (w nullWriter) Header() http.Header         { return w.header }
func (w nullWriter) Write(b []byte) (int, error) { return len(b), nil }
func (w nullWriter) WriteHeader(int)             {}

func readServer(t testing.TB) *Server {
	t.Helper()
	replica := newFakeReplica(t)
	session := replica.apply(t, fsm.OpenSession(fsm.ProducerInfo{
		RemoteAddress:    "10.0.0.1:5000",
		Hostname:         "h",
		BroadcastAddress: "a",
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}))
	replica.apply(t, fsm.Register(session, "t", "c"))
	log, _ := newLog(slog.LevelWarn)
	return New(Config{Replica: replica, Logger: log})
}

// nullConn discards what is written to it.
type nullConn struct{ net.Conn }

func (nullConn) Write(p []byte) (int, error) { return len(p), nil }

// allocationsOf counts the allocations of a GET request, apart from those of net/http. It returns the
// minimum of several requests, because under the race detector a sync.Pool drops items at random.
func allocationsOf(s *Server, path string) float64 {
	w, conn := nullWriter{http.Header{}}, &clientConn{Conn: nullConn{}, server: s}
	r := httptest.NewRequestWithContext(withClientConn(context.Background(), conn), http.MethodGet, path, nil)
	head := []byte("HTTP/1.1 200 OK\r\n\r\n")
	fewest := math.Inf(1)
	for range 50 {
		fewest = min(fewest, testing.AllocsPerRun(1, func() {
			s.handler.ServeHTTP(w, r)
			_, _ = conn.Write(head)
		}))
	}
	return fewest
}

// Each of several pipelined responses gets its own freshness headers, and a response without any gets none.
func TestFreshnessHeadersStayWithTheirResponse(t *testing.T) {
	s := readServer(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l)
	defer s.Close(t.Context())
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	paths := []string{"/lookup?topic=t", "/ping", "/lookup?topic=none", "/nodes", "/info"}
	for _, path := range paths {
		io.WriteString(conn, "GET "+path+" HTTP/1.1\r\nHost: h\r\n\r\n")
	}
	responses := bufio.NewReader(conn)
	for _, path := range paths {
		got, err := http.ReadResponse(responses, nil)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		body, _ := io.ReadAll(got.Body)
		got.Body.Close()
		want := httptest.NewRecorder()
		s.handler.ServeHTTP(want, httptest.NewRequest(http.MethodGet, path, nil))
		for _, name := range []string{headerIndex, headerApplied, headerCluster, headerLeader, headerTag} {
			if !slices.Equal(got.Header[name], want.Header()[name]) || string(body) != want.Body.String() {
				t.Errorf("%s: got %v and %q, want %v and %q", path, got.Header, body, want.Header(), want.Body)
			}
		}
	}
}

func TestFreshnessHeadersHoldNoLineBreaks(t *testing.T) {
	h := http.Header{}
	(&freshHeader{applied: 1, leader: "r1\r\nSet-Cookie: x"}).write(h, nil)
	if got := h.Get(headerLeader); got != "r1  Set-Cookie: x" || h.Get("Set-Cookie") != "" {
		t.Errorf("the headers are %v", h)
	}
}

// A read allocates its ETag, but nothing for the body.
func TestReadsAllocateLittle(t *testing.T) {
	s := readServer(t)
	for path, most := range map[string]float64{
		"/lookup?topic=t":                     2,
		"/lookup?topic=none":                  1,
		"/topics":                             2,
		"/nodes":                              2,
		"/ping":                               0,
		"/channels?topic=t&consistency=local": 2,
	} {
		if n := allocationsOf(s, path); n > most {
			t.Errorf("%s: %v allocations", path, n)
		}
	}
}

func BenchmarkHandler(b *testing.B) {
	s := readServer(b)
	state, err := s.cfg.Replica.ReadFresh(b.Context(), consistency.Local, "")
	if err != nil {
		b.Fatal(err)
	}
	body, _ := state.Lookup("t")
	constant := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		response{code: http.StatusOK, form: formJSON, body: body}.write(w, nil)
	})
	run := func(name, path string, h http.Handler) {
		b.Run(name, func(b *testing.B) {
			w := nullWriter{http.Header{}}
			r := httptest.NewRequest(http.MethodGet, path, nil)
			b.ReportAllocs()
			for b.Loop() {
				h.ServeHTTP(w, r)
			}
		})
	}
	run("constant", "/lookup?topic=t", constant)
	run("lookup", "/lookup?topic=t", s.handler)
	run("lookup-escaped", "/lookup?topic=%74", s.handler)
	run("channels", "/channels?topic=t", s.handler)
	run("topics", "/topics", s.handler)
	run("nodes", "/nodes", s.handler)
}
