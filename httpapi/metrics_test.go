package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// withNsqds returns a replica with an nsqd for each topic.
func withNsqds(t *testing.T, topics ...string) *fakeReplica {
	t.Helper()
	replica := newFakeReplica(t)
	for i, topic := range topics {
		session := replica.apply(t, fsm.OpenSession(fsm.ProducerInfo{
			BroadcastAddress: fmt.Sprint("web", i+1),
			Hostname:         "h",
			TCPPort:          4150,
			HTTPPort:         4151,
			Version:          "1.3.0",
			TopologyZone:     "a",
		}))
		replica.apply(t, fsm.Register(session, topic, "one"))
	}
	return replica
}

// ask sends a GET request with a token, or without one if the token is empty.
func ask(s *Server, path, token string) (code int, body string) {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	if token != "" {
		withToken(token)(r)
	}
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func TestPrometheusDiscoversNsqds(t *testing.T) {
	replica := withNsqds(t)
	s := New(Config{Replica: replica})
	defer func() { _ = s.Close(t.Context()) }()
	if code, body := ask(s, "/sd/nsqd", ""); code != http.StatusOK || body != "[]" {
		t.Errorf("without nsqds: %d %s", code, body)
	}
	s.cfg.Replica = withNsqds(t, "greetings")
	const want = `[{"targets":["web1:4151"],"labels":{"__meta_nsqd_hostname":"h","__meta_nsqd_region":"",` +
		`"__meta_nsqd_version":"1.3.0","__meta_nsqd_zone":"a"}}]`
	if code, body := ask(s, "/sd/nsqd", ""); code != http.StatusOK || body != want {
		t.Errorf("got  %d %s\nwant %s", code, body, want)
	}
	replica.notReady = "has not caught up"
	s.cfg.Replica = replica
	// An empty list would make Prometheus drop all its targets.
	if code, _ := ask(s, "/sd/nsqd", ""); code != http.StatusServiceUnavailable {
		t.Errorf("status %d while the replica is not ready", code)
	}
}

func TestMetricsOfTopics(t *testing.T) {
	s := New(Config{Replica: withNsqds(t, "greetings", "orders")})
	defer func() { _ = s.Close(t.Context()) }()
	_, body := ask(s, "/metrics/topics", "")
	for _, line := range []string{`raftlookupd_topic_channels{topic="greetings"} 1`,
		`raftlookupd_topic_producers{topic="orders"} 1`} {
		if !strings.Contains(body, "\n"+line+"\n") {
			t.Errorf("%s does not contain %s", body, line)
		}
	}
}

// A client that is limited to some topics sees neither the other topics nor their nsqds.
func TestMetricsShowOnlyVisibleTopics(t *testing.T) {
	s := New(Config{Replica: withNsqds(t, "team-a", "secret"), Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	for _, path := range []string{"/metrics/topics", "/sd/nsqd"} {
		_, all := ask(s, path, "read")
		_, some := ask(s, path, "team")
		if !strings.Contains(all, "secret") && !strings.Contains(all, "web2") ||
			strings.Contains(some, "secret") || strings.Contains(some, "web2") ||
			!strings.Contains(some, "team-a") && !strings.Contains(some, "web1") {
			t.Errorf("%s: all %s\nsome %s", path, all, some)
		}
		if code, _ := ask(s, path, ""); code != http.StatusUnauthorized {
			t.Errorf("%s without a token: %d", path, code)
		}
	}
}

// Long polls are counted while they wait, and are left out of the latency histogram.
func TestWaitingRequestsAreCounted(t *testing.T) {
	replica := withNsqds(t, "greetings")
	s := start(t, Config{Replica: replica})
	shows := func(lines ...string) {
		t.Helper()
		eventually.True(t, patience, "the request is counted", func() error {
			_, body := ask(s.Server, "/metrics", "")
			for _, line := range lines {
				if !strings.Contains(body, "\n"+line+"\n") {
					return fmt.Errorf("no %s", line)
				}
			}
			return nil
		})
	}
	poll, stream := dial(t, s.addr), dial(t, s.addr)
	index := replica.registry.State().Modified(fsm.WatchKey{Topics: true})
	poll.send(fmt.Sprintf("GET /topics?index=%d&wait=1m HTTP/1.1\r\nHost: h\r\n\r\n", index))
	stream.send("GET /watch HTTP/1.1\r\nHost: h\r\n\r\n")
	shows("raftlookupd_waiting_reads 1", "raftlookupd_watch_streams 1",
		`raftlookupd_http_requests_total{code="200",method="GET",path="/topics"} 0`)
	_, _ = poll.Close(), stream.Close()
	shows("raftlookupd_waiting_reads 0", "raftlookupd_watch_streams 0")
	// Closing the connection ended the wait, which counts as a response.
	exchange(t, s.addr, "GET /topics?index=1&wait=1ms", "")
	shows(`raftlookupd_http_requests_total{code="200",method="GET",path="/topics"} 2`,
		`raftlookupd_http_request_duration_seconds_count{path="/topics"} 0`,
		`raftlookupd_http_request_duration_seconds_count{path="/watch"} 0`)
}

// Each read is counted by level and result.
func TestReadsAreCounted(t *testing.T) {
	for _, c := range []struct{ path, want string }{
		{"/topics", `{level="local",result="ok"} 1`},
		{"/topics?max_stale=1s", `{level="local",result="stale"} 1`},
		{"/topics?consistency=linearizable", `{level="linearizable",result="failed"} 1`},
		{"/channels?topic=greetings", `{level="local",result="unconfirmed"} 1`},
	} {
		replica := withNsqds(t, "greetings")
		replica.contact = time.Hour
		replica.onFresh = func(context.Context, consistency.Level) error { return api.ErrNotConfirmed }
		s := New(Config{Replica: replica})
		ask(s, c.path, "")
		if _, body := ask(s, "/metrics", ""); !strings.Contains(body, "\nraftlookupd_reads_total"+c.want+"\n") {
			t.Errorf("%s: no %s", c.path, c.want)
		}
		if err := s.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
