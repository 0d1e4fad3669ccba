package httpapi

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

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

// ownChannels returns a server whose nsqds all have the given topics, and in each a channel of their own.
func ownChannels(t *testing.T, nsqds int, topics ...string) (*Server, *fakeReplica) {
	t.Helper()
	f := newFakeReplica(t)
	for i := range nsqds {
		session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: fmt.Sprintf("n%03d", i), HTTPPort: 1}))
		for _, topic := range topics {
			f.apply(t, fsm.Register(session, topic, fmt.Sprintf("c%03d", i)))
		}
	}
	s := New(Config{Replica: f})
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s, f
}

func TestMissingChannelsAreGroupedByNsqd(t *testing.T) {
	s, f := ownChannels(t, 2, "t", "u")
	f.apply(t, fsm.Register(f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "a"})), "u", ""))
	lacks := func(topic string, hasChannel bool, channels ...string) api.LackingTopic {
		return api.LackingTopic{Topic: topic, Missing: channels, HasChannel: hasChannel}
	}
	want := encodeKnown(api.MissingChannels{JustLeft: []string{}, Nsqds: []api.LackingNsqd{
		{BroadcastAddress: "n000", HTTPPort: 1,
			Topics: []api.LackingTopic{lacks("t", true, "c001"), lacks("u", true, "c001")}},
		{BroadcastAddress: "n001", HTTPPort: 1,
			Topics: []api.LackingTopic{lacks("t", true, "c000"), lacks("u", true, "c000")}},
		{BroadcastAddress: "a", Topics: []api.LackingTopic{lacks("u", false, "c000", "c001")}},
	}})
	if got := getMissing(t, s, "", func(*http.Request) {}); got != string(want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestJustLeftListsNoNsqdThatIsBack(t *testing.T) {
	f := newFakeReplica(t)
	f.raise(t)
	for name, ago := range map[string]time.Duration{"left": -time.Hour, "back": -time.Hour, "old": api.JustLeftFor} {
		f.millis = time.Now().Add(-ago).UnixMilli()
		f.apply(t, fsm.CloseSession(f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: name}))))
	}
	f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "back"}))
	f.millis = time.Now().Add(time.Hour).UnixMilli()
	f.apply(t, fsm.Detach(f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "expired"}))))
	expiry := fsm.EncodeCommands(fsm.ExpireOrphans(f.registry.State().Orphans()[0]))
	if _, err := f.registry.ApplyAt(f.millis, f.index+1, expiry); err != nil {
		t.Fatal(err)
	}
	if got := justLeft(f.registry.State(), nil); strings.Join(got, " ") != "expired:0 left:0" {
		t.Errorf("got %q", got)
	}
}

func (f *fakeReplica) Resync(context.Context, ...string) error { return nil }

// departedClient is a client that leaves before it has read any of the body.
type departedClient struct{ *httptest.ResponseRecorder }

func (departedClient) Write([]byte) (int, error) { return 0, net.ErrClosed }

// These responses name every channel for nearly every nsqd. Only what the client takes may be built.
func TestQuadraticResponsesEndWithTheClient(t *testing.T) {
	const nsqds = 1000
	s, f := ownChannels(t, nsqds, "t")
	f.raise(t)
	f.apply(t, fsm.DeleteTopic("t"))
	for i := range nsqds {
		session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: fmt.Sprintf("n%03d", i), HTTPPort: 1}))
		f.apply(t, fsm.Register(session, "t", fmt.Sprintf("c%03d", i)))
	}
	for path, method := range map[string]string{api.MissingChannelsPath: "GET", "/topic/undelete?topic=t": "POST"} {
		w := departedClient{httptest.NewRecorder()}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		s.handler.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, nil))
		runtime.ReadMemStats(&after)
		// The whole body has at least 7 bytes for each pair of an nsqd and a channel.
		if used := after.TotalAlloc - before.TotalAlloc; w.Code != http.StatusOK || used > 7*nsqds*nsqds {
			t.Errorf("%s: status %d, %d bytes allocated", path, w.Code, used)
		}
	}
}
