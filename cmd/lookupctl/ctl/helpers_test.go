package ctl

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	captured "github.com/raftlookupd/raftlookupd/testkit/output"
	"github.com/raftlookupd/raftlookupd/testkit/ports"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// patience is how long a test waits for something that should happen immediately.
const patience = 20 * time.Second

// testTime is what the clock of lookupctl shows.
var testTime = time.Date(2024, 2, 29, 12, 0, 0, 0, time.UTC)

// simulatedHosts maps each test that is running in inBubble to its machine.
var simulatedHosts sync.Map

// inBubble runs test in virtual time. Within it, lookupctl and the fake servers share one machine on
// an in-memory network.
func inBubble(t *testing.T, test func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		simulatedHosts.Store(t, simnet.New(1).Add("local", "10.0.0.1").Host())
		t.Cleanup(func() { simulatedHosts.Delete(t) })
		test(t)
	})
}

// hostOf returns the test's simulated machine, or the real one outside inBubble.
func hostOf(t *testing.T) host.Host {
	stored, _ := simulatedHosts.Load(t)
	h, _ := stored.(host.Host)
	return h
}

// listen opens a free loopback port on the test's machine.
func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := hostOf(t).Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// routes maps "METHOD /path?query" or "METHOD /path" to a fake server's handler.
type routes map[string]http.HandlerFunc

// fake is an HTTP server with canned responses that records its requests.
type fake struct {
	*httptest.Server
	mu     sync.Mutex
	routes routes
	calls  []string
}

func serve(t *testing.T, r routes) *fake {
	t.Helper()
	return serveAt(t, listen(t), r)
}

func serveAt(t *testing.T, l net.Listener, r routes) *fake {
	f := &fake{routes: r}
	f.Server = &httptest.Server{Listener: l, Config: &http.Server{Handler: f}}
	f.Start()
	t.Cleanup(f.Close)
	return f
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	whole, path := r.Method+" "+r.URL.RequestURI(), r.Method+" "+r.URL.Path
	f.mu.Lock()
	f.calls = append(f.calls, whole)
	h := f.routes[whole]
	if h == nil {
		h = f.routes[path]
	}
	f.mu.Unlock()
	if h == nil {
		h = reply(http.StatusNotFound, `{"message":"NOT_FOUND"}`)
	}
	h(w, r)
}

// set replaces the handler of a route.
func (f *fake) set(route string, h http.HandlerFunc) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.routes[route] = h
}

// asked returns the URIs of the requests received with the given method.
func (f *fake) asked(method string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var calls []string
	for _, c := range f.calls {
		if rest, ok := strings.CutPrefix(c, method+" "); ok {
			calls = append(calls, rest)
		}
	}
	return calls
}

func (f *fake) host() string { return strings.TrimPrefix(f.URL, "http://") }

func reply(code int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code)
		_, _ = io.WriteString(w, body)
	}
}

func ok(body string) http.HandlerFunc { return reply(http.StatusOK, body) }

func okJSON(v any) http.HandlerFunc {
	text, _ := json.Marshal(v)
	return ok(string(text))
}

// diagnosed serves a status with the summary and the findings that a replica would add to it.
func diagnosed(status string) http.HandlerFunc {
	var s api.Status
	if json.Unmarshal([]byte(status), &s) != nil || s.Summary.Title != "" {
		return ok(status)
	}
	if s.Leader == "" {
		s.LeaderlessMS = time.Minute.Milliseconds()
	}
	slices.SortFunc(s.Members, func(a, b api.Member) int { return strings.Compare(a.Name, b.Name) })
	s.Verdict = findings.Diagnose(findings.Facts{Status: s, Now: testTime}).Verdict
	return okJSON(s)
}

func withHeader(name, value string, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(name, value)
		h(w, r)
	}
}

// filtered marks the responses of a handler as those for a client that may read only some topics.
func filtered(h http.HandlerFunc) http.HandlerFunc { return withHeader(api.PartialHeader, "true", h) }

// inOrder uses each handler for one request, and the last one for all remaining requests. The extra
// connections with which join and leave look for a load balancer get the previous handler again.
func inOrder(all ...http.HandlerFunc) http.HandlerFunc {
	var mu sync.Mutex
	next := 0
	return func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		if !r.Close || r.URL.Path != client.StatusPath || next == 0 {
			next = min(next+1, len(all))
		}
		h := all[next-1]
		mu.Unlock()
		h(w, r)
	}
}

// lasting uses one handler for a time from its first request, and another one afterwards.
func lasting(d time.Duration, first, then http.HandlerFunc) http.HandlerFunc {
	began := sync.OnceValue(time.Now)
	return func(w http.ResponseWriter, r *http.Request) {
		if time.Since(began()) < d {
			first(w, r)
		} else {
			then(w, r)
		}
	}
}

// after delays the responses of a handler.
func after(d time.Duration, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(d)
		h(w, r)
	}
}

// hang blocks until the client disconnects. It reads the body first, because the server does not
// notice a disconnect before that.
func hang(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

// hungUp is how lookupctl describes the effect of hangUp.
const hungUp = "connection closed before the response was complete"

// hangUp closes the connection without responding.
func hangUp(w http.ResponseWriter, _ *http.Request) {
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		_ = conn.Close()
	}
}

// dead returns a URL where no server listens.
func dead(t *testing.T) string {
	t.Helper()
	if hostOf(t).Network == nil { // The kernel could give a port that it has chosen to the next server.
		return "http://" + ports.Free()
	}
	l := listen(t)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	return "http://" + l.Addr().String()
}

// run holds the inputs and results of one lookupctl invocation.
type run struct {
	ctx      context.Context
	env      []string
	stdin    io.Reader
	settings func(*settings)
	names    []string // old/new pairs to replace in the output before comparing
	stdout   captured.Text
	stderr   captured.Text
	code     int
}

// do runs lookupctl with short polling intervals and a fixed clock.
func (r *run) do(t *testing.T, args ...string) *run {
	t.Helper()
	if r.ctx == nil {
		r.ctx = t.Context()
	}
	if r.stdin == nil {
		r.stdin = strings.NewReader("")
	}
	p := newProgram(r.env, r.stdin, &r.stdout, &r.stderr)
	p.host = hostOf(t)
	p.pollEvery = time.Millisecond
	p.rejectionGrace = 50 * time.Millisecond
	p.clock = func() time.Time { return testTime }
	if r.settings != nil {
		r.settings(&p.settings)
	}
	r.code = p.run(r.ctx, args)
	return r
}

// want checks the exit code and the complete output.
func (r *run) want(t *testing.T, code int, stdout, stderr string) {
	t.Helper()
	names := strings.NewReplacer(r.names...)
	if got := names.Replace(r.stdout.String()); got != stdout {
		t.Errorf("stdout\n%s\nwant\n%s", got, stdout)
	}
	if got := names.Replace(r.stderr.String()); got != stderr {
		t.Errorf("stderr\n%s\nwant\n%s", got, stderr)
	}
	if r.code != code {
		t.Errorf("exit code %d, want %d", r.code, code)
	}
}

// lookupctl runs a command against one fake server, whose address appears as "a" in the output.
func lookupctl(t *testing.T, a *fake, args ...string) *run {
	t.Helper()
	r := &run{names: []string{a.host(), "a"}}
	return r.do(t, append([]string{"--addr", a.URL}, args...)...)
}

// statusJSON describes a cluster of three: r1 is the leader, r2 is a lagging voter, and r3 is down.
const statusJSON = `{"name":"r1","id":"1","version":"0.1.0","cluster_id":"c1","role":"leader","leader":"r1","term":3,` +
	`"ready":true,"reason":"","waiting_for":"","commit_index":123,"applied_index":123,"last_contact_ms":0,` +
	`"addresses":{"tcp":"h1:4160","http":"h1:4161","cluster":"h1:4162","gossip":"h1:4163"},` +
	`"registry":{"index":120,"fingerprint":"f1","topics":1,"channels":2,"producers":1,"sessions":3,"orphans":0,` +
	`"tombstones":0,"pending":0},` +
	`"members":[` +
	`{"name":"r3","id":"3","role":"voter","alive":false,"health":"gone","applied_index":0,"lag":0,"gone_ms":192000,` +
	`"version":"0.1.0","addresses":{}},` +
	`{"name":"r1","id":"1","role":"leader","alive":true,"health":"healthy","applied_index":123,"lag":0,` +
	`"version":"0.1.0","addresses":{"tcp":"h1:4160","http":"h1:4161"}},` +
	`{"name":"r2","id":"2","role":"voter","alive":true,"health":"healthy","applied_index":100,"lag":23,` +
	`"version":"0.1.0","addresses":{"tcp":"h2:4160","http":"h2:4161"}}]}`

// noTLS is the tail of a member's JSON when TLS and the other optional fields are unset.
const noTLS = `,"led_ms":0,"cluster_tls":{"mode":"","certificate":"","issuer":"",` +
	`"not_after":"0001-01-01T00:00:00Z","plain":0},"key":"","write_ms":0,"round_trip_ms":0,"cannot_lead":""`
