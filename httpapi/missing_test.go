package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func getMissing(t *testing.T, s *Server, query string, prepare func(*http.Request)) string {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), "GET", api.MissingChannelsPath+query, nil)
	w := httptest.NewRecorder()
	prepare(r)
	s.handler.ServeHTTP(w, r)
	return strings.TrimSpace(w.Body.String())
}

func TestMissingChannelsNeedOnlyTheReadPermission(t *testing.T) {
	f := newFakeReplica(t)
	one := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "one", TCPPort: 1, HTTPPort: 2}))
	f.apply(t, fsm.Register(one, "team-a", "held"))
	f.apply(t, fsm.Register(one, "other", ""))
	f.apply(t, fsm.CreateChannel("team-a", "c"))
	f.apply(t, fsm.CreateChannel("other", "c"))
	s := New(Config{Replica: f, Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	const own = `{"nsqds":[{"broadcast_address":"one","tcp_port":1,"http_port":2,` +
		`"topics":[{"topic":"team-a","missing":["c"],"has_channel":true}]}],"just_left":[]}`
	for query, want := range map[string]string{
		"":                own,
		"?topic=team-a":   own,
		"?topic=team-b":   `{"nsqds":[],"just_left":[]}`,
		"?topic=team-%21": "INVALID_ARG_TOPIC",
		"?topic=other":    "FORBIDDEN",
	} {
		if got := getMissing(t, s, query, withToken("team")); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", query, got, want)
		}
	}
}

// lookupctl calls the nsqds at the addresses in the response.
func TestMissingChannelsHaveTheClientsAddresses(t *testing.T) {
	s, f := placedServer(t)
	f.apply(t, fsm.CreateChannel("t", "c"))
	got := getMissing(t, s, "", func(r *http.Request) { r.RemoteAddr = "203.0.113.9:1" })
	if !strings.Contains(got, `"nsq.example.com","tcp_port":14150,"http_port":14151`) {
		t.Errorf("got %s", got)
	}
}
