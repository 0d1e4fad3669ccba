package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/networks"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

const networksFile = `
["10.1.0.0/16"]
zone = "a"
["10.2.0.0/16"]
zone = "b"
["203.0.113.0/24".addresses]
"10.2.0.1:4150" = "nsq.example.com:14150"
"10.2.0.1:4151" = "nsq.example.com:14151"
`

// placedServer returns a server with a networks file and two nsqds, 10.1.0.1 and 10.2.0.1, that
// have the topic t.
func placedServer(t *testing.T) (*Server, *fakeReplica) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "networks.toml")
	if err := os.WriteFile(path, []byte(networksFile), 0o600); err != nil {
		t.Fatal(err)
	}
	replica := newFakeReplica(t)
	for _, host := range []string{"10.1.0.1", "10.2.0.1"} {
		session := replica.apply(t, fsm.OpenSession(fsm.ProducerInfo{
			RemoteAddress:    host + ":5000",
			Hostname:         "h",
			BroadcastAddress: host,
			TCPPort:          4150,
			HTTPPort:         4151,
			Version:          "1.3.0",
		}))
		replica.apply(t, fsm.Register(session, "t", ""))
	}
	s := New(Config{Replica: replica})
	var err error
	if s.Networks, err = networks.Open(path); err != nil {
		t.Fatal(err)
	}
	return s, replica
}

// askFrom sends a request from the given client address. line is the method and path, and tag is
// sent as If-None-Match.
func askFrom(s *Server, client, line, tag string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(line, " ")
	r := httptest.NewRequest(method, path, nil)
	r.RemoteAddr = client + ":5000"
	if tag != "" {
		r.Header.Set("If-None-Match", tag)
	}
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, r)
	return w
}

// hostsIn returns the hosts in a response, in order and separated by commas.
func hostsIn(t *testing.T, w *httptest.ResponseRecorder) string {
	t.Helper()
	var reply struct {
		Producers, Publishers []fsm.ProducerInfo
	}
	if err := json.Unmarshal(w.Body.Bytes(), &reply); err != nil {
		t.Fatalf("%v: %s", err, w.Body)
	}
	var hosts []string
	for _, p := range append(reply.Producers, reply.Publishers...) {
		hosts = append(hosts, p.BroadcastAddress)
	}
	return strings.Join(hosts, ",")
}

// Each client sees the nsqd addresses for its network, and responses with different bodies never
// share an ETag.
func TestClientsSeeTheirNetwork(t *testing.T) {
	s, _ := placedServer(t)
	const elsewhere, inB, outside = "192.0.2.1", "10.2.7.7", "203.0.113.9"
	tagOf := map[string]string{} // by body
	for _, c := range []struct{ client, path, want string }{
		{elsewhere, "/lookup?topic=t", "10.1.0.1,10.2.0.1"},
		{elsewhere, "/lookup?topic=t&nearest=1", "10.1.0.1,10.2.0.1"},
		{elsewhere, "/lookup?topic=t&zone=b", "10.2.0.1,10.1.0.1"},
		{elsewhere, "/lookup?topic=t&zone=b&nearest=1", "10.2.0.1"},
		{elsewhere, "/publishers?topic=t", "10.1.0.1,10.2.0.1"},
		{elsewhere, "/publishers?zone=b", "10.2.0.1,10.1.0.1"},
		{inB, "/publishers?topic=t&nearest=1", "10.2.0.1"},
		{outside, "/publishers?topic=t", "10.1.0.1,nsq.example.com"},
		{elsewhere, "/lookup?zone=%62&topic=t&nearest=2", "10.2.0.1,10.1.0.1"},
		{elsewhere, "/lookup?topic=t&index=1&zone=b&nearest=1", "10.2.0.1"}, // a long poll that returns immediately
		{inB, "/lookup?topic=t", "10.2.0.1,10.1.0.1"},
		{inB, "/lookup?topic=t&nearest=1", "10.2.0.1"},
		{inB, "/lookup?topic=t&zone=a&nearest=1", "10.1.0.1"},
		{inB, "/nodes?nearest=1", "10.1.0.1,10.2.0.1"}, // nsqadmin needs every nsqd
		{outside, "/lookup?topic=t", "10.1.0.1,nsq.example.com"},
		{outside, "/nodes", "10.1.0.1,nsq.example.com"},
	} {
		w := askFrom(s, c.client, "GET "+c.path, "")
		body, tag := w.Body.String(), w.Header().Get("Etag")
		if got := hostsIn(t, w); got != c.want {
			t.Errorf("%s %s: %s, want %s", c.client, c.path, got, c.want)
		}
		if strings.HasPrefix(c.path, "/lookup") {
			for other, otherTag := range tagOf {
				if tag == otherTag && body != other {
					t.Errorf("%s %s: ETag %s is shared with %s", c.client, c.path, tag, other)
				}
			}
			tagOf[body] = tag
		}
		if again := askFrom(s, c.client, "GET "+c.path, tag); again.Code != http.StatusNotModified {
			t.Errorf("%s %s with its own ETag: status %d", c.client, c.path, again.Code)
		}
	}
	if w := askFrom(s, outside, "GET /sd/nsqd", ""); !strings.Contains(w.Body.String(), `"nsq.example.com:14151"`) {
		t.Errorf("an external Prometheus got %s", w.Body)
	}
	for _, path := range []string{"/topics", "/channels?topic=t&zone=b&nearest=x"} {
		if in, out := askFrom(s, inB, "GET "+path, ""),
			askFrom(s, elsewhere, "GET "+path, ""); in.Body.String() != out.Body.String() || in.Code != http.StatusOK {
			t.Errorf("%s: %d %s", path, in.Code, in.Body)
		}
	}
	for _, wrong := range []string{"x", "-1", ""} {
		if w := askFrom(s, inB, "GET /lookup?topic=t&nearest="+wrong, ""); w.Code != http.StatusBadRequest ||
			!strings.Contains(w.Body.String(), "INVALID_ARG_NEAREST") {
			t.Errorf("nearest=%s: %d %s", wrong, w.Code, w.Body)
		}
	}
}

// A long poll gets the same address translation as an ordinary read.
func TestWaitingClientsSeeTheirNetwork(t *testing.T) {
	s, replica := placedServer(t)
	path := fmt.Sprintf("GET /lookup?topic=t&wait=1m&index=%d", replica.registry.State().Index())
	responses := make(chan *httptest.ResponseRecorder, 2)
	for _, line := range []string{path, path + "&zone=b&nearest=1"} {
		go func() { responses <- askFrom(s, "203.0.113.9", line, "") }()
	}
	eventually.True(t, patience, "two reads are blocked", func() error {
		if text := askFrom(s, "203.0.113.9", "GET /metrics", "").Body.String(); !strings.Contains(text,
			"waiting_reads 2") {
			return errors.New("the reads are not blocked yet")
		}
		return nil
	})
	replica.apply(t, fsm.CreateChannel("t", "c"))
	got := []string{hostsIn(t, receive(t, responses, "a response")), hostsIn(t, receive(t, responses, "a response"))}
	slices.Sort(got)
	if want := []string{"10.1.0.1,nsq.example.com", "nsq.example.com"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// nsqadmin sends back the address that it was shown, so a tombstone must accept a translated
// address.
func TestTombstoneByATranslatedAddress(t *testing.T) {
	for node, client := range map[string]string{"nsq.example.com:14151": "203.0.113.9", "10.2.0.1:4151": "192.0.2.1"} {
		for _, sender := range []string{client, "203.0.113.9"} {
			s, _ := placedServer(t)
			if w := askFrom(s, sender, "POST /topic/tombstone?topic=t&node="+node, ""); w.Code != http.StatusOK {
				t.Fatalf("%d %s", w.Code, w.Body)
			}
			if got := hostsIn(t, askFrom(s, "192.0.2.1", "GET /lookup?topic=t", "")); got != "10.1.0.1" {
				t.Errorf("after a tombstone for %s from %s, lookups list %s", node, sender, got)
			}
		}
	}
	s, replica := placedServer(t)
	replica.readErr = http.ErrAbortHandler
	if w := askFrom(s, "203.0.113.9", "POST /topic/tombstone?topic=t&node=nsq.example.com:14151",
		""); w.Code != http.StatusInternalServerError {
		t.Errorf("tombstone for an ambiguous address returned %d", w.Code)
	}
	if left := replica.takeProposed(); len(left) > 0 {
		t.Errorf("proposed: %+v", left)
	}
}

// A networks file adds no allocations for clients outside its networks, and few for clients inside.
func TestNetworksAllocateLittle(t *testing.T) {
	s, _ := placedServer(t)
	for path, most := range map[string]float64{"/lookup?topic=t": 2, "/nodes": 2, "/lookup?topic=t&zone=b": 5} {
		if n := allocationsOf(s, path); n > most {
			t.Errorf("%s: %v allocations", path, n)
		}
	}
}

// Requests from a client with topic patterns must not evict the response that is cached for its
// network.
func TestPatternsDoNotEvictCachedResponses(t *testing.T) {
	s, replica := placedServer(t)
	for i := range 50 {
		large := fsm.ProducerInfo{
			Hostname:         strings.Repeat("h", 8<<10),
			BroadcastAddress: "large",
			TCPPort:          i + 1,
			HTTPPort:         1,
		}
		replica.apply(t, fsm.Register(replica.apply(t, fsm.OpenSession(large)), "t", ""))
	}
	all := readOptions{
		resource: resource{WatchKey: fsm.WatchKey{Nodes: true}},
		client:   networks.Client{Remote: "203.0.113.9:5000"},
	}
	some := all
	some.visible = func(topic string) bool { return topic == "t" }
	kept, _ := s.bodyFor(&all, replica.registry.State())
	for range 50 {
		got, _ := s.bodyFor(&some, replica.registry.State())
		if body := got.Stream.Bytes(); !strings.Contains(string(body), "nsq.example.com") {
			t.Fatalf("a topic-restricted client got %.1000s", body)
		}
	}
	if again, _ := s.bodyFor(&all, replica.registry.State()); &again.Body[0] != &kept.Body[0] {
		t.Error("the cached response for the network was evicted")
	}
}

// A field that is added to /nodes must reach clients behind a NAT and clients that may read only
// some topics. The test sets every field by reflection, so it covers future fields too.
func TestNodesKeepEveryField(t *testing.T) {
	var info fsm.ProducerInfo
	for _, field := range reflect.ValueOf(&info).Elem().Fields() {
		if field.CanInt() {
			field.SetInt(7)
		} else {
			field.SetString("x")
		}
	}
	s, replica := placedServer(t)
	replica.apply(t, fsm.Register(replica.apply(t, fsm.OpenSession(info)), "t", ""))

	direct := askFrom(s, "192.0.2.1", "GET /nodes", "").Body.String()
	want := strings.Replace(direct, `"broadcast_address":"10.2.0.1","tcp_port":4150,"http_port":4151`,
		`"broadcast_address":"nsq.example.com","tcp_port":14150,"http_port":14151`, 1)
	if got := askFrom(s, "203.0.113.9", "GET /nodes", "").Body.String(); got != want || got == direct {
		t.Errorf("behind a NAT\n got %s\nwant %s", got, want)
	}

	some := s.Networks.Nodes("192.0.2.1:1", replica.registry.State(), func(string) bool { return true })
	if got := some.Stream.Bytes(); string(got) != direct {
		t.Errorf("with restricted topics\n got %s\nwant %s", got, direct)
	}
}
