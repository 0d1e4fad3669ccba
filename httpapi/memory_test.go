package httpapi

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/console/views"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// withFullRegistry returns a server whose registry has as many topics as its budget allows. Each has
// two channels of its own, one of which its tombstoned nsqd lacks.
func withFullRegistry(t *testing.T, topics int) (*Server, *fakeReplica) {
	t.Helper()
	f := newFakeReplica(t)
	f.raise(t)
	f.status = func(context.Context) api.Status { return api.Status{} }
	f.registry.SetBudget(int64(topics) * (fsm.TopicBytes + 2*fsm.ChannelBytes))
	session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "n", TCPPort: 1, HTTPPort: 2}))
	for i := range topics {
		name := fmt.Sprintf("%060d", i)
		changes := fsm.AppendChange(nil, new(fsm.Register(session, name, name+"-a")))
		changes = fsm.AppendChange(changes, new(fsm.CreateChannel(name, name+"-b")))
		h := fsm.Header{Replica: "id1", Incarnation: 1, First: f.number + 1}
		f.index, f.number = f.index+1, f.number+2
		if _, err := f.registry.Apply(f.index, h.AppendEntry(nil, 2, changes)); err != nil {
			t.Fatal(err)
		}
	}
	f.apply(t, fsm.Tombstone(fsm.AllTopics, "n:2"))
	return New(Config{Replica: f}), f
}

// heapAtFirstWrite is a client that leaves when the response begins, and notes the size of the heap.
type heapAtFirstWrite struct {
	nullWriter
	heap int64
}

func (w *heapAtFirstWrite) Write(p []byte) (int, error) {
	if bytes.HasPrefix(p, []byte("retry:")) {
		return len(p), nil
	}
	if w.heap == 0 {
		w.heap = liveHeap()
	}
	runtime.KeepAlive(p)
	return 0, http.ErrAbortHandler
}

func (*heapAtFirstWrite) Flush() {}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// A slow client must not hold memory in proportion to the registry.
func TestReadsOfAFullRegistryHoldLittleMemory(t *testing.T) {
	const topics = 50_000
	s, f := withFullRegistry(t, topics)
	f.registry.State()
	for path, most := range map[string]int64{
		"/topics":               200 << 10,
		"/topics?channels=true": 200 << 10,
		"/metrics/topics":       200 << 10,
		"/debug":                200 << 10,
		"/watch":                200 << 10,
		"/nodes":                1 << 20,
		"/lookup?topic=*":       1 << 20,
		"/channels?topic=*":     1 << 20,
		api.MissingChannelsPath: 1 << 20,
	} {
		w := &heapAtFirstWrite{nullWriter: nullWriter{http.Header{}}}
		liveHeap() // A sync.Pool lasts for two collections.
		before := liveHeap()
		s.handler.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
		if held := w.heap - before; w.heap == 0 || held > most {
			t.Errorf("%s holds %d bytes", path, held)
		}
	}
}

// The console's responses are small, but a view must not hold all rows while it builds a page. It asks
// for each topic whether the client may read it, which is when the heap is measured.
func TestViewsOfAFullRegistryHoldLittleMemory(t *testing.T) {
	const topics = 20_000
	s, f := withFullRegistry(t, topics)
	state, lastTopic := f.registry.State(), fmt.Sprintf("%060d", topics-1)
	const page, history = 400 << 10, 1 << 20
	for query, most := range map[string]int64{
		"view=topics&sort=-name":           page,
		"view=topics&sort=nsqds&from=3000": page,
		"view=topics&filter=tombstoned":    page,
		"view=nsqd&nsqd=n:1":               page + history,
	} {
		values, _ := url.ParseQuery(query)
		q, err := views.ParseQuery(values.Get)
		if err != nil {
			t.Fatal(err)
		}
		var peak int64
		before := liveHeap()
		views.Build(views.Source{State: state, Replica: f, Sampler: s.sampler, Visible: func(topic string) bool {
			if topic == lastTopic {
				peak = max(peak, liveHeap())
			}
			return true
		}}, q)
		if held := peak - before; peak == 0 || held > most {
			t.Errorf("%s holds %d bytes", query, held)
		}
	}
}

// Whether a listing is cached or streamed depends on a replica's memory, and must not show.
func TestStreamedListingsEqualCachedOnes(t *testing.T) {
	s, f := placedServer(t)
	f.apply(t, fsm.Tombstone("t", "10.2.0.1:4151"))
	for _, client := range []string{"192.0.2.1", "203.0.113.9"} {
		for _, request := range []string{"GET /topics", "GET /nodes"} {
			var responses [2]string
			for budget := range int64(2) {
				f.registry.SetBudget(budget)
				f.apply(t, fsm.CreateTopic("t"))
				if state := f.registry.State(); state.CanCacheTopics() != (budget == 0) {
					t.Fatalf("with a budget of %d, the state does not choose as expected", budget)
				}
				got := askFrom(s, client, request, "")
				responses[budget] = got.Header().Get(headerTag) + got.Body.String()
			}
			if responses[0] != responses[1] {
				t.Errorf("%s from %s\n  cached: %s\nstreamed: %s", request, client, responses[0], responses[1])
			}
		}
	}
}

func TestLongPollStreamsItsBody(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, f := withFullRegistry(t, 1000)
		s := start(t, Config{Replica: f})
		want := unchunk(t, exchange(t, s.addr, "GET /topics?channels=true", ""))
		got := exchange(t, s.addr, fmt.Sprintf("GET /topics?channels=true&index=%d&wait=1s", f.index), "")
		if len(want) < 2*chunkBytes || unchunk(t, got) != want || bodyOf(t, got) != want {
			t.Errorf("got %d bytes for a body of %d: %.200s", len(got), len(want), got)
		}
	})
}
