package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// raise switches the registry to the newest log entry format.
func (f *fakeReplica) raise(t *testing.T) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.index++
	if _, err := f.registry.Apply(f.index, fsm.EncodeCommands(fsm.RaiseFormat(fsm.MaxFormat))); err != nil {
		t.Fatal(err)
	}
}

// withTwoNsqds returns a replica with the nsqds one and two. Only two has the topic orders.
func withTwoNsqds(t *testing.T) *fakeReplica {
	t.Helper()
	f := newFakeReplica(t)
	f.raise(t)
	f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "one", TCPPort: 4150, HTTPPort: 4151}))
	two := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{
		BroadcastAddress: "two",
		TCPPort:          4150,
		HTTPPort:         4151,
		TopologyZone:     "z",
	}))
	f.apply(t, fsm.Register(two, "orders", "c"))
	return f
}

func TestPublishers(t *testing.T) {
	f := withTwoNsqds(t)
	s := start(t, Config{Replica: f})
	const (
		one = `{"remote_address":"","hostname":"","broadcast_address":"one",` +
			`"tcp_port":4150,"http_port":4151,"version":"","has_topic":false}`
		two = `{"remote_address":"","hostname":"","broadcast_address":"two",` +
			`"tcp_port":4150,"http_port":4151,"version":"","topology_zone":"z","has_topic":%v}`
	)
	expect := func(query, want string) {
		t.Helper()
		if got := unchunk(t, exchange(t, s.addr, "GET /publishers"+query, "")); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	expect("?topic=orders", `{"publishers":[`+fmt.Sprintf(two, true)+","+one+`]}`)
	expect("?topic=new&consistency=linearizable", `{"publishers":[`+one+","+fmt.Sprintf(two, false)+`]}`)
	expect("", `{"publishers":[`+one+","+fmt.Sprintf(two, false)+`]}`)
	expect("?topic=no!", `{"message":"INVALID_ARG_TOPIC"}`)
	expect("?max_stale=x", `{"message":"INVALID_ARG_MAX_STALE"}`)
	if got := exchange(t, s.addr, "POST /producer/drain?node=two:4151&reason=old%20disk",
		""); !strings.HasPrefix(got, "HTTP/1.1 200") {
		t.Fatal(got)
	}
	expect("?topic=orders", `{"publishers":[`+one+`]}`)
	if got := unchunk(t, exchange(t, s.addr, "GET /lookup?topic=orders", "")); !strings.Contains(got, `"two"`) {
		t.Errorf("lookup %s", got)
	}
	f.readErr = api.ErrNotReady // never a false empty list
	expect("", `{"message":"NOT_READY"}`)
}

// Draining an nsqd wakes a long poll of /publishers.
func TestPublishersWait(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := withTwoNsqds(t)
		s := start(t, Config{Replica: f})
		index := f.registry.State().Modified(fsm.WatchKey{Nodes: true})
		responses := make(chan string, 1)
		waiting := dial(t, s.addr)
		waiting.send(fmt.Sprintf("GET /publishers?topic=orders&index=%d&wait=1m HTTP/1.1\r\nHost: h\r\n\r\n", index))
		go func() { responses <- waiting.receive() }()
		select {
		case got := <-responses:
			t.Fatalf("responded without blocking: %s", got)
		case <-time.After(50 * time.Millisecond):
		}
		f.apply(t, fsm.Drain("two:4151", ""))
		got := receive(t, responses, "the response")
		if strings.Contains(got, `"two"`) || !strings.Contains(got, `"one"`) {
			t.Errorf("unexpected response %s", got)
		}
	})
}

func TestDrainRequests(t *testing.T) {
	f := withTwoNsqds(t)
	s := start(t, Config{Replica: f})
	longNode, longReason := strings.Repeat("n", maxNodeLength), strings.Repeat("r", fsm.MaxReason)
	for _, c := range []struct {
		query, want string
		change      fsm.Change // the last one that was proposed
	}{
		{"?node=one:4151&reason=" + longReason, "HTTP/1.1 200 OK", fsm.Drain("one:4151", longReason)},
		{"?node=" + longNode, `{"message":"NODE_NOT_FOUND"}`, fsm.Drain(longNode, "")},
		{"?node=one:4151&reason=disk", "HTTP/1.1 200 OK", fsm.Drain("one:4151", "disk")},
		{"?node=one:4151&undo=true", "HTTP/1.1 200 OK", fsm.Undrain("one:4151")},
		{"?node=three:4151", `{"message":"NODE_NOT_FOUND"}`, fsm.Drain("three:4151", "")},
		{"?node=[::1]:4151", `{"message":"NODE_NOT_FOUND"}`, fsm.Drain("::1:4151", "")},
		{"", `{"message":"MISSING_ARG_NODE"}`, fsm.Change{}},
		{"?node=one:4151&undo=perhaps", `{"message":"INVALID_ARG_UNDO"}`, fsm.Change{}},
		{"?node=one:4151&reason=" + longReason + "r", invalidReason, fsm.Change{}},
		{"?node=one:4151&reason=%ff", invalidReason, fsm.Change{}},
		{"?node=" + longNode + "n", `{"message":"NODE_NOT_FOUND"}`, fsm.Change{}},
	} {
		f.mu.Lock()
		f.proposed = []fsm.Change{{}}
		f.mu.Unlock()
		got := exchange(t, s.addr, "POST /producer/drain"+c.query, "")
		f.mu.Lock()
		last := f.proposed[len(f.proposed)-1]
		f.mu.Unlock()
		if !strings.Contains(got, c.want) || last != c.change {
			t.Errorf("%.80s: %s after %+v, want %s after %+v", c.query, got, last, c.want, c.change)
		}
	}
}

func sessionOfTwo(f *fakeReplica) uint64 {
	nsqds, _ := f.registry.State().FindProducers(fsm.Search{Text: "two", Limit: 1})
	return nsqds[0].Sessions[0].Number
}

func TestNodeMayHaveEitherPort(t *testing.T) {
	for _, node := range []string{"two:4150", "two:4151"} {
		f := withTwoNsqds(t)
		s := start(t, Config{Replica: f})
		post := func(path string, tombstones, drains int) {
			t.Helper()
			got := exchange(t, s.addr, "POST "+path+"&node="+node, "")
			state := f.registry.State()
			if strings.Contains(got, "RETIRED") || state.Counts().Tombstones != tombstones ||
				len(state.Drained()) != drains {
				t.Errorf("%s of %s: %d tombstones and %v after %s", path, node, state.Counts().Tombstones,
					state.Drained(), got)
			}
		}
		post("/topic/tombstone?topic=orders", 1, 0)
		post("/producer/drain?reason=x", 1, 1)
		f.apply(t, fsm.CloseSession(sessionOfTwo(f)))
		post("/producer/drain?reason=y", 0, 1)
		post("/producer/drain?undo=true", 0, 0)
	}
}

func TestDrainOfAStoppedNsqdSaysRetired(t *testing.T) {
	f := withTwoNsqds(t)
	s := start(t, Config{Replica: f})
	f.apply(t, fsm.CloseSession(sessionOfTwo(f)))
	got := exchange(t, s.addr, "POST /producer/drain?node=two:4151", "")
	if !strings.HasPrefix(got, "HTTP/1.1 200") || !strings.Contains(got, `{"message":"RETIRED"}`) {
		t.Error(got)
	}
}

// A drain is visible to operators, and does not change the responses of the nsqlookupd routes.
func TestDrainedIsShown(t *testing.T) {
	f := withTwoNsqds(t)
	s := start(t, Config{Replica: f})
	before := unchunk(t, exchange(t, s.addr, "GET /nodes", ""))
	f.apply(t, fsm.Drain("two:4151", "old disk"))
	if after := unchunk(t, exchange(t, s.addr, "GET /nodes", "")); after != before {
		t.Errorf("/nodes was %s, is %s", before, after)
	}
	if got := unchunk(t, exchange(t, s.addr, "GET /cluster/nsqds", "")); !strings.Contains(got,
		`"drained":[{"node":"two:4151","producer":"two:4150","reason":"old disk"}]`) {
		t.Errorf("/cluster/nsqds: %s", got)
	}
	f.status = func(context.Context) api.Status { return api.Status{} }
	var o overview
	if err := json.Unmarshal([]byte(unchunk(t, exchange(t, s.addr, "GET "+overviewPath, ""))), &o); err != nil {
		t.Fatal(err)
	}
	if rows := o.Nsqds.Rows; len(rows) != 2 || rows[0].Drained != nil || rows[1].Drained == nil ||
		*rows[1].Drained != "old disk" {
		t.Errorf("overview %+v", rows)
	}
}

// A client that is limited to some topics cannot drain an nsqd, because other topics use it too.
func TestDrainNeedsAllTopics(t *testing.T) {
	f := withTwoNsqds(t)
	f.apply(t, fsm.Register(2, "team-a", ""))
	s := New(Config{Replica: f, Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	ask := func(method, path string) string {
		r := httptest.NewRequest(method, path, nil)
		withToken("team")(r)
		w := httptest.NewRecorder()
		s.handler.ServeHTTP(w, r)
		return w.Body.String()
	}
	if got := ask(http.MethodPost, "/producer/drain?node=one:4151"); !strings.Contains(got, `"FORBIDDEN"`) {
		t.Errorf("drain: %s", got)
	}
	if got := ask(http.MethodGet, "/publishers"); !strings.Contains(got, `"one"`) || strings.Contains(got, `"two"`) {
		t.Errorf("publishers of all permitted topics: %s", got)
	}
	if got := ask(http.MethodGet, "/publishers?topic=team-new"); !strings.Contains(got, `"one"`) ||
		!strings.Contains(got, `"two"`) {
		t.Errorf("publishers of a new topic: %s", got)
	}
	if got := ask(http.MethodGet, "/publishers?topic=orders"); !strings.Contains(got, `"FORBIDDEN"`) {
		t.Errorf("publishers of a forbidden topic: %s", got)
	}
}

const invalidReason = `{"message":"INVALID_ARG_REASON",` +
	`"reason":"the reason must be UTF-8 within the limit of 1024 bytes"}`

func TestOnlyVisibleNsqdsAreListedAsDrained(t *testing.T) {
	f := withTwoNsqds(t)
	f.apply(t, fsm.Register(f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "own"})), "team-a", ""))
	f.apply(t, fsm.Drain("own:0", "visible"))
	f.apply(t, fsm.Drain("two:4151", "secret"))
	s := New(Config{Replica: f, Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	body := askWithToken(s, "team", "/cluster/nsqds", "").Body.String()
	if !strings.Contains(body, "visible") || strings.Contains(body, "secret") {
		t.Error(body)
	}
}

// catchingUp is a replica that forwards changes, but has not applied any yet.
type catchingUp struct{ *fakeReplica }

func (catchingUp) Applied() *fsm.State { return nil }

func TestDrainAtAReplicaThatIsCatchingUp(t *testing.T) {
	s := start(t, Config{Replica: catchingUp{withTwoNsqds(t)}})
	expectResponse(t, s, "POST /producer/drain?node=two:4151", "200", `{"message":"DRAINED"}`)
}

// A script that iterates over the lists must not meet null.
func TestNsqdsOfAnEmptyRegistry(t *testing.T) {
	s := start(t, Config{Replica: newFakeReplica(t)})
	got := unchunk(t, exchange(t, s.addr, "GET /cluster/nsqds", ""))
	if !strings.Contains(got, `"nsqds":[]`) || strings.Contains(got, "null") {
		t.Errorf("got %s", got)
	}
}
