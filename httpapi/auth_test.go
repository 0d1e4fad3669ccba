package httpapi

import (
	"bufio"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/channelcheck"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// authFile contains one token per permission, named after it, one token for a team that is limited
// to its own topics, and the token "any", whose pattern matches all topics. The certificate for
// admin has every permission, and a token such as "not-read" has all but one.
func authFile(t *testing.T) *auth.File {
	t.Helper()
	var text strings.Builder
	for _, name := range []string{"read", "write", "admin", "debug"} {
		fmt.Fprintf(&text, "[[entry]]\nname = %q\ntoken_sha256 = \"%x\"\nmay = [%q]\n",
			name, sha256.Sum256([]byte(name)), name)
		fmt.Fprintf(&text, "[[entry]]\nname = 'not-%s'\ntoken_sha256 = '%x'\nmay = [%q]\n",
			name, sha256.Sum256([]byte("not-"+name)), strings.Replace("read write admin debug", name, "", 1))
	}
	fmt.Fprintf(&text,
		"[[entry]]\nname = \"team\"\ntoken_sha256 = \"%x\"\nmay = [\"read\", \"write\"]\ntopics = [\"team-*\"]\n",
		sha256.Sum256([]byte("team")))
	fmt.Fprintf(&text, "[[entry]]\nname = \"any\"\ntoken_sha256 = \"%x\"\nmay = [\"read\"]\ntopics = [\"*\"]\n",
		sha256.Sum256([]byte("any")))
	text.WriteString(
		"[[entry]]\nname = \"operators\"\ncertificate = \"admin\"\nmay = [\"read\", \"write\", \"admin\", \"debug\"]\n")
	path := filepath.Join(t.TempDir(), "auth.toml")
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := auth.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func withToken(token string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
}

func withCertificate(name string, verified bool) func(*http.Request) {
	return func(r *http.Request) {
		c := &x509.Certificate{DNSNames: []string{name}}
		r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{c}}
		if verified {
			r.TLS.VerifiedChains = [][]*x509.Certificate{{c}}
		}
	}
}

// Every route is tried with every kind of caller.
func TestEveryRouteRequiresItsPermission(t *testing.T) {
	f := newFakeReplica(t)
	f.status = func(context.Context) api.Status { return api.Status{} }
	s := New(Config{Replica: f, Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	for _, route := range append(Routes(), Route{"HEAD", "/metrics", Read}, Route{"OPTIONS", "/metrics", Read}) {
		// A CPU profile takes at least a second.
		if route.Path == "/debug/pprof/profile" {
			continue
		}
		for name, c := range map[string]struct {
			show func(*http.Request)
			want int // 0 for allowed
		}{
			"nobody":        {func(*http.Request) {}, http.StatusUnauthorized},
			"unknown token": {withToken("guess"), http.StatusUnauthorized},
			"token in the query": {func(r *http.Request) {
				r.URL.RawQuery += "&access_token=" + route.Kind.String()
			}, 0},
			"token as a user name":   {func(r *http.Request) { r.SetBasicAuth(route.Kind.String(), "") }, 0},
			"token":                  {withToken(route.Kind.String()), 0},
			"every other permission": {withToken("not-" + route.Kind.String()), http.StatusForbidden},
			"lookupctl on loopback": {func(r *http.Request) {
				r.RemoteAddr = "127.0.0.1:1"
				r.Header.Set("User-Agent", "lookupctl/1.0.0")
			}, http.StatusUnauthorized},
			"certificate from a CA named admin": {func(r *http.Request) {
				withCertificate("admin", true)(r)
				r.TLS.VerifiedChains[0] = append([]*x509.Certificate{{}}, r.TLS.VerifiedChains[0]...)
			}, http.StatusUnauthorized},
			"certificate":             {withCertificate("admin", true), 0},
			"unknown certificate":     {withCertificate("other", true), http.StatusUnauthorized},
			"certificate, unverified": {withCertificate("admin", false), http.StatusUnauthorized},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond) // ends /watch
			r := httptest.NewRequestWithContext(ctx, route.Method,
				route.Path+"?topic=t&channel=c&node=n:1&address=a&name=n", nil)
			c.show(r)
			w := httptest.NewRecorder()
			s.handler.ServeHTTP(w, r)
			cancel()
			if openToAll[route.Path] {
				c.want = 0
			}
			rejected := w.Code == http.StatusUnauthorized || w.Code == http.StatusForbidden
			if c.want != 0 && w.Code != c.want || c.want == 0 && rejected {
				t.Errorf("%s %s, %s: %d %s, want %d", route.Method, route.Path, name, w.Code, w.Body, c.want)
			}
			if changes := f.takeProposed(); rejected && len(changes) > 0 {
				t.Errorf("%s %s, %s: proposed %+v", route.Method, route.Path, name, changes)
			}
		}
	}
}

// A client with topic patterns cannot reach another topic on any route, however it names that topic.
func TestEveryRouteChecksEveryTopic(t *testing.T) {
	f := newFakeReplica(t)
	s := New(Config{Replica: f, Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, route := range slices.DeleteFunc(Routes(), func(r Route) bool { return openToAll[r.Path] }) {
		for _, topics := range []string{"other", "*", "team-a&topic=other", "other&topic=team-a"} {
			r := httptest.NewRequestWithContext(ended, route.Method, route.Path+"?channel=c&topic="+topics, nil)
			withToken("team")(r)
			w := httptest.NewRecorder()
			if s.handler.ServeHTTP(w, r); w.Code != http.StatusForbidden || len(f.takeProposed()) > 0 {
				t.Errorf("%s %s: %d %s", r.Method, r.URL, w.Code, w.Body)
			}
		}
	}
}

// writeRules writes the given entries to an auth file, and opens it.
func writeRules(t *testing.T, path, entries string) *auth.File {
	t.Helper()
	if err := os.WriteFile(path, []byte("entry = ["+entries+"]"), 0o600); err != nil {
		t.Fatal(err)
	}
	rules, err := auth.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

// The client may read every topic and write one, and claims an address that may write all of them.
func TestReadingATopicIsNotEnoughToChangeIt(t *testing.T) {
	f := newFakeReplica(t)
	s := New(Config{Replica: f, Auth: writeRules(t, filepath.Join(t.TempDir(), "auth.toml"),
		"{name='anonymous', may=['read']}, {name='own', network='192.0.2.0/24', may=['write'], topics=['own']}, "+
			"{name='office', network='10.0.0.0/8', may=['write']}")})
	defer func() { _ = s.Close(t.Context()) }()
	for _, c := range []struct{ target, body string }{
		{"/topic/delete?topic=other", ""},
		{"/producer/drain?node=n:1&topic=own", ""},
		{"/producer/drain?node=n:1&undo=true", ""},
		{"/topics/apply?topic=own", `{"action":"create","topic":"other"}`},
		{"/topics/apply", `{"action":"delete","topic":"other"}`},
		{"/topics/apply", `{"action":"delete","topic":"own"}{"action":"delete","topic":"other","channel":"own"}`},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", c.target, strings.NewReader(c.body))
		r.Header.Set("X-Forwarded-For", "10.0.0.1")
		r.Header.Set("X-Real-IP", "10.0.0.1")
		if s.handler.ServeHTTP(w, r); w.Code != http.StatusUnauthorized || len(f.takeProposed()) > 0 {
			t.Errorf("%+v: %d %s", c, w.Code, w.Body)
		}
	}
}

// An open stream loses the topics that its client loses.
func TestStreamFollowsNarrowedPermissions(t *testing.T) {
	for target, wantsKept := range map[string]bool{"/watch": true, "/watch?topic=kept&topic=lost": false} {
		synctest.Test(t, func(t *testing.T) {
			f, path := newFakeReplica(t), filepath.Join(t.TempDir(), "auth.toml")
			rules := writeRules(t, path, "{name='anonymous', may=['read']}")
			s := New(Config{Replica: f, Auth: rules, Watch: WatchConfig{Heartbeat: time.Second}})
			defer func() { _ = s.Close(t.Context()) }()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			w := httptest.NewRecorder()
			go s.handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", target, nil))
			synctest.Wait()
			writeRules(t, path, "{name='anonymous', may=['read'], topics=['kept']}")
			if _, err := rules.Reload(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
			f.apply(t, fsm.CreateChannel("kept", "public"))
			f.apply(t, fsm.CreateChannel("lost", "secret"))
			<-ctx.Done()
			synctest.Wait()
			body := w.Body.String()
			if strings.Contains(body, "secret") || strings.Contains(body, "public") != wantsKept {
				t.Errorf("%s:\n%s", target, body)
			}
		})
	}
}

// go-nsq sends the auth_secret for nsqd to lookupds too.
func TestLookupIgnoresAnUnknownTokenWhereNoneIsNeeded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "auth.toml")
	text := fmt.Sprintf("entry = [{name = 'anonymous', may = ['read', 'write'], topics = ['open']}, "+
		"{name = 'old', token_sha256 = '%x', may = ['read'], not_after = 2001-01-01}]", sha256.Sum256([]byte("old")))
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	rules, err := auth.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateTopic("open"))
	log, lines := newLog(slog.LevelDebug)
	reported := 0
	s := New(Config{Replica: f, Auth: rules, Logger: log, OnUnauthorized: func(*http.Request) { reported++ }})
	defer func() { _ = s.Close(t.Context()) }()
	for _, c := range []struct {
		method, path, token string
		want, reported      int
	}{
		{"GET", "/lookup?topic=open", "s3cret", http.StatusOK, 0},
		{"GET", "/lookup?topic=closed", "s3cret", http.StatusUnauthorized, 1},
		{"GET", "/lookup?topic=open", "old", http.StatusUnauthorized, 1},
		{"POST", "/topic/create?topic=open", "s3cret", http.StatusUnauthorized, 1},
		{"GET", "/channels?topic=open", "s3cret", http.StatusUnauthorized, 1},
		{"GET", overviewPath, "s3cret", http.StatusUnauthorized, 0},
	} {
		reported = 0
		w, r := httptest.NewRecorder(), httptest.NewRequest(c.method, c.path, nil)
		withToken(c.token)(r)
		s.handler.ServeHTTP(w, r)
		if w.Code != c.want || reported != c.reported {
			t.Errorf("%+v: got %d, reported %d times: %s", c, w.Code, reported, w.Body)
		}
	}
	for _, c := range []struct {
		agent, path string
		reported    int
	}{
		{"lookupctl/1.0.0", "/lookup?topic=closed", 0}, // It shows the error to its user.
		{"raftlookupd-migration", "/info", 0},
		{"raftlookupd-migration", "/cluster/status", 0},
		{"raftlookupd-migration", "/topics", 1}, // A copy of the topics is refused.
		{"Go-http-client/1.1", "/info", 1},
	} {
		reported = 0
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", c.path, nil)
		r.Header.Set("User-Agent", c.agent)
		withToken("s3cret")(r)
		if s.handler.ServeHTTP(w, r); w.Code != http.StatusUnauthorized || reported != c.reported {
			t.Errorf("%+v: got %d, reported %d times", c, w.Code, reported)
		}
	}
	if !strings.Contains(lines.String(), "/lookup") || strings.Contains(lines.String(), "s3cret") {
		t.Errorf("want a log of the requests without the token:\n%s", lines)
	}
}

func TestRejectedRequestsAreCounted(t *testing.T) {
	var counted counters.Set
	s := New(Config{Replica: newFakeReplica(t), Auth: authFile(t), Counters: &counted})
	defer func() { _ = s.Close(t.Context()) }()
	for _, show := range []func(*http.Request){withToken("guess"), func(*http.Request) {},
		withToken("write"), withToken("read")} {
		r := httptest.NewRequest("GET", "/topics", nil)
		show(r)
		s.handler.ServeHTTP(httptest.NewRecorder(), r)
	}
	var got []string
	for _, v := range counted.List() {
		got = append(got, fmt.Sprint(v.Name, v.Values, v.Count))
	}
	want := "raftlookupd_auth_requests_total[http allowed] 1 raftlookupd_auth_requests_total[http forbidden] 1 " +
		"raftlookupd_auth_requests_total[http invalid_token] 1 raftlookupd_auth_requests_total[http unauthorized] 1"
	if strings.Join(got, " ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, " "), want)
	}
}

// An nsqd that is redirected or rejected creates its topic without channels, so the status reports
// it.
func TestNsqdsWithoutChannelsAreNoticed(t *testing.T) {
	rules := authFile(t)
	synctest.Test(t, func(t *testing.T) {
		check := channelcheck.New(channelcheck.Config{
			Logger:   slog.New(slog.DiscardHandler),
			Counters: &counters.Set{},
			Nsqds: func() map[netip.Addr]string {
				return map[netip.Addr]string{netip.MustParseAddr("192.0.2.1"): "nsqd"}
			},
		})
		go func() { _ = check.Run(t.Context()) }()
		f := newFakeReplica(t)
		f.status = func(context.Context) api.Status { return api.Status{} }
		secured := New(Config{Replica: f, Auth: rules, Channels: check, TLSRequired: true})
		for _, c := range []struct {
			show func(*http.Request)
			want string
		}{
			{func(*http.Request) {}, `"nsqds_without_channels":1`}, // redirected
			{func(r *http.Request) { withCertificate("admin", true)(r) }, `"nsqds_without_channels":0`},
			{func(r *http.Request) { withCertificate("other", true)(r) }, `"nsqds_without_channels":1`},
		} {
			r := httptest.NewRequest("GET", "/channels?topic=t", nil)
			c.show(r)
			secured.handler.ServeHTTP(httptest.NewRecorder(), r)
			synctest.Sleep(10 * time.Second)
			w, status := httptest.NewRecorder(), httptest.NewRequest("GET", "/cluster/status", nil)
			withCertificate("admin", true)(status)
			secured.handler.ServeHTTP(w, status)
			if !strings.Contains(w.Body.String(), c.want) {
				t.Errorf("the status does not contain %s: %s", c.want, w.Body)
			}
		}
	})
}

func TestRejectionExplainsTheFix(t *testing.T) {
	s := New(Config{Replica: newFakeReplica(t), Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, httptest.NewRequest("GET", "/info", nil))
	const want = `{"message":"UNAUTHORIZED","reason":"a client without a token lacks the read permission. ` +
		`Send a token as Authorization: Bearer TOKEN, or use a client certificate"}`
	if w.Body.String() != want || w.Header().Get("WWW-Authenticate") == "" {
		t.Errorf("%s, %v", w.Body, w.Header())
	}
}

// A client with topic patterns sees only its own topics in every response.
func TestOnlyVisibleTopics(t *testing.T) {
	f := newFakeReplica(t)
	for _, name := range []string{"team-a", "other"} {
		f.apply(t, fsm.CreateTopic(name))
	}
	one := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "one", TCPPort: 1, HTTPPort: 2}))
	f.apply(t, fsm.Register(one, "team-a", ""))
	f.apply(t, fsm.Register(one, "other", ""))
	two := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "two", TCPPort: 1, HTTPPort: 2}))
	f.apply(t, fsm.Register(two, "other", ""))
	// This topic is gone, but its channel is still registered.
	f.apply(t, fsm.Register(one, "team-b#ephemeral", "c"))
	f.apply(t, fsm.Unregister(one, "team-b#ephemeral", ""))
	s := New(Config{Replica: f, Auth: authFile(t), Watch: WatchConfig{Interval: time.Millisecond}})
	defer func() { _ = s.Close(t.Context()) }()
	for path, want := range map[string]string{
		"/topics":               `{"topics":["team-a"]}`,
		"/topics?channels=true": `{"topics":["team-a"],"channels":{"team-a":[]}}`,
		"/lookup?topic=team-a":  `"one"`,
		"/lookup?topic=other":   `FORBIDDEN`,
		"/nodes":                `"topics":["team-a"]`,
		"/publishers":           `"one"`,
		"/cluster/nsqds":        `"one"`,
		"/watch":                `"topic":"team-a"`,
		"/watch?topic=other":    `FORBIDDEN`,
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		r := httptest.NewRequestWithContext(ctx, "GET", path, nil)
		withToken("team")(r)
		w := httptest.NewRecorder()
		s.handler.ServeHTTP(w, r)
		cancel()
		if body := w.Body.String(); !strings.Contains(body, want) ||
			want != "FORBIDDEN" && (strings.Contains(body, "other") || strings.Contains(body, `"two"`)) {
			t.Errorf("%s: %s, want %s and no other client's topics", path, body, want)
		}
	}
}

// An empty topic name is valid, and a client with topic patterns gets a response of the same form.
func TestChannelsOfAnEmptyTopic(t *testing.T) {
	s := New(Config{Replica: newFakeReplica(t), Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	for _, token := range []string{"read", "any"} {
		if w := askWithToken(s, token, "/channels?topic=", ""); w.Code != http.StatusOK ||
			w.Body.String() != noChannels {
			t.Errorf("%s: %d %s", token, w.Code, w.Body)
		}
	}
}

// A filtered listing has no ETag. Otherwise the client would keep its cached copy after it is
// allowed to read all topics.
func TestFilteredListingsHaveNoETag(t *testing.T) {
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateTopic("team-a"))
	f.apply(t, fsm.CreateTopic("other"))
	s := New(Config{Replica: f, Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	for path, want := range map[string]int{
		"/topics":                200,
		"/topics?channels=true":  200,
		"/nodes":                 200,
		"/publishers":            200,
		"/lookup?topic=team-a":   304,
		"/channels?topic=team-a": 304,
	} {
		tag := askWithToken(s, "team", path, "").Header().Get(headerTag)
		for _, token := range []string{"team", "read"} {
			if w := askWithToken(s, token, path, tag); w.Code != want {
				t.Errorf("%s with the ETag %s of a topic-restricted client and the token %s: %d, want %d",
					path, tag, token, w.Code, want)
			}
		}
	}
}

// askWithToken sends a GET request with a token, and with tag as If-None-Match.
func askWithToken(s *Server, token, path, tag string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	withToken(token)(r)
	r.Header.Set("If-None-Match", tag)
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, r)
	return w
}

// A stream ends when the token of its client is revoked.
func TestRevokedTokenEndsStream(t *testing.T) {
	path := filepath.Join(t.TempDir(), "auth.toml")
	allow := func(token string) {
		text := fmt.Sprintf("[[entry]]\nname = %q\ntoken_sha256 = \"%x\"\nmay = [\"read\"]\n",
			token, sha256.Sum256([]byte(token)))
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	allow("old")
	rules, err := auth.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Replica: newFakeReplica(t), Auth: rules, Watch: WatchConfig{Heartbeat: time.Millisecond}})
	defer func() { _ = s.Close(t.Context()) }()
	server := httptest.NewServer(s.handler)
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	withToken("old")(r)
	resp, err := server.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	stream := bufio.NewReader(resp.Body)
	for range 20 { // some heartbeats
		if _, err := stream.ReadString('\n'); err != nil {
			t.Fatalf("the stream ended before the token was revoked: %v", err)
		}
	}
	allow("new")
	if _, err := rules.Reload(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, stream); err != nil {
		t.Error(err)
	}
}

func TestAuditAndSecrets(t *testing.T) {
	log, logged := newLog(slog.LevelDebug)
	s := New(Config{Replica: newFakeReplica(t), Auth: authFile(t), Logger: log})
	defer func() { _ = s.Close(t.Context()) }()
	for _, token := range []string{"write", "team", "topsecret", ""} {
		s.handler.ServeHTTP(httptest.NewRecorder(),
			httptest.NewRequest("POST", "/topic/create?topic=t&access_token="+token, nil))
	}
	s.handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/topics?access_token=topsecret", nil))
	text := logged.String()
	for _, want := range []string{
		`msg=audit caller="token \"write\"" address=192.0.2.1:1234 ` +
			`request="POST /topic/create?access_token=hidden&topic=t" result=200 applied_index=2`,
		`caller="token \"team\"" address=192.0.2.1:1234 ` +
			`request="POST /topic/create?access_token=hidden&topic=t" result=403`,
		`caller="a client with an unknown or expired token" address=192.0.2.1:1234 ` +
			`request="POST /topic/create?access_token=hidden&topic=t" result=401`,
		`caller="a client without a token" address=192.0.2.1:1234 `,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the log does not contain %s:\n%s", want, text)
		}
	}
	if strings.Count(text, "msg=audit") != 4 || strings.Contains(text, "access_token=write") ||
		strings.Contains(text, "topsecret") {
		t.Errorf("the log contains a token or an audit record for a read:\n%s", text)
	}
}

// The log redacts the token even if the parameter name is escaped or its value is malformed.
func TestLogHidesEveryToken(t *testing.T) {
	for _, query := range []string{"access_token=secret", "access%5Ftoken=secret",
		"%61ccess_token=secret&topic=t", "access_token=secret%zz", "a=b;access_token=secret",
		"access%5Ftoken=secret%zz"} {
		r := httptest.NewRequest("GET", "/topics", nil)
		r.URL.RawQuery = query
		if got := loggedURI(r); strings.Contains(got, "secret") {
			t.Errorf("%s is logged as %s", query, got)
		}
	}
	if got := loggedURI(httptest.NewRequest("GET", "/lookup?topic=a%23ephemeral",
		nil)); got != "/lookup?topic=a%23ephemeral" {
		t.Errorf("a request without a token is logged as %s", got)
	}
}

// nsqd dials port 0 after a 403 without https_port. It sends no credentials, so only clients with
// credentials may get a 403.
func TestForbiddenIsForClientsWithCredentials(t *testing.T) {
	path := filepath.Join(t.TempDir(), "auth.toml")
	if err := os.WriteFile(path, []byte("[[entry]]\nname = \"anonymous\"\nmay = [\"read\"]\ntopics = [\"public\"]"),
		0o600); err != nil {
		t.Fatal(err)
	}
	f, err := auth.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Replica: newFakeReplica(t), Auth: f})
	defer func() { _ = s.Close(t.Context()) }()
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, httptest.NewRequest("GET", "/channels?topic=other", nil))
	if w.Code != http.StatusUnauthorized {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/channels?topic=other", nil)
	withCertificate("any", true)(r)
	if s.handler.ServeHTTP(w, r); w.Code != http.StatusForbidden {
		t.Errorf("with a certificate: %d %s", w.Code, w.Body)
	}
}

func TestLimitNamesItsReason(t *testing.T) {
	f := newFakeReplica(t)
	f.changeErr = api.Errorf(api.ErrLimit, "there are 7 topics already")
	s := New(Config{Replica: f})
	defer func() { _ = s.Close(t.Context()) }()
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, httptest.NewRequest("POST", "/topic/create?topic=t", nil))
	const want = `{"message":"LIMIT_REACHED","reason":"there are 7 topics already"}`
	if w.Code != http.StatusTooManyRequests || w.Body.String() != want {
		t.Errorf("%d %s, want %s", w.Code, w.Body, want)
	}
}
