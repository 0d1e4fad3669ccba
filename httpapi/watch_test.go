package httpapi

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// quick returns a configuration without a noticeable Interval.
func quick(f *fakeReplica) Config {
	return Config{Replica: f, Watch: WatchConfig{Interval: time.Millisecond, Heartbeat: 50 * time.Millisecond}}
}

const nobody = `"channels":[],"producers":[]}`

// In a batch of events, only the last carries the new index as its id.
func TestWatchOrder(t *testing.T) {
	f := newFakeReplica(t) // index 1
	f.apply(t, fsm.CreateTopic("b"))
	f.apply(t, fsm.CreateTopic("a"))
	s := start(t, quick(f))
	all, one := openWatch(t, s, "", ""), openWatch(t, s, "?topic=b&topic=none&topic=b", "")
	all.expect(`0 topic {"topic":"a","index":3,`+nobody, `0 topic {"topic":"b","index":2,`+nobody,
		`3 ready {"index":3}`)
	one.expect(`0 topic {"topic":"b","index":2,`+nobody, `0 gone {"topic":"none","index":3}`, `3 ready {"index":3}`)

	f.apply(t, fsm.CreateChannel("b", "c"))
	all.expect(`4 topic {"topic":"b","index":4,"channels":["c"],"producers":[]}`)
	one.expect(`4 topic {"topic":"b","index":4,"channels":["c"],"producers":[]}`)
	f.apply(t, fsm.DeleteTopic("*"))
	all.expect(`4 gone {"topic":"a","index":5}`, `5 gone {"topic":"b","index":5}`)
	one.expect(`5 gone {"topic":"b","index":5}`)
	f.apply(t, fsm.CreateTopic("none"))
	all.expect(`6 topic {"topic":"none","index":6,` + nobody)
	one.expect(`6 topic {"topic":"none","index":6,` + nobody)

	for name, want := range map[string]string{
		"Content-Type":      "text/event-stream",
		"Cache-Control":     "no-store",
		"X-Accel-Buffering": "no",
		headerCluster:       "0123456789abcdef",
	} {
		if got := all.header.Get(name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

// A client gets one event per change, and only for the topics that it watches.
func TestWatchSendsOnlyWatchedTopics(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeReplica(t)
		s := start(t, quick(f))
		one, two := openWatch(t, s, "?topic=a", ""), openWatch(t, s, "?topic=a&topic=b", "")
		one.expect(`0 gone {"topic":"a","index":0}`, `1 ready {"index":1}`)
		two.expect(`0 gone {"topic":"a","index":0}`, `0 gone {"topic":"b","index":0}`, `1 ready {"index":1}`)
		for i := range 20 {
			f.apply(t, fsm.CreateTopic(fmt.Sprint("other", i)))
		}
		one.expectLines(": heartbeat", "")
		two.expectLines(": heartbeat", "")
		f.apply(t, fsm.CreateTopic("a"))
		want := fmt.Sprintf(`22 topic {"topic":"a","index":22,` + nobody)
		one.expect(want)
		two.expect(want)

		// Each deletion is reported once, although a restore makes a stream check all its topics.
		for index := 23; index < 27; index += 2 {
			f.apply(t, fsm.DeleteTopic("a"))
			restoreItself(t, f)
			want = fmt.Sprintf(`%d gone {"topic":"a","index":%[1]d}`, index)
			one.expect(want)
			two.expect(want)
			f.apply(t, fsm.CreateTopic("a"))
			want = fmt.Sprintf(`%d topic {"topic":"a","index":%[1]d,`+nobody, index+1)
			one.expect(want)
			two.expect(want)
		}
	})
}

// A channel may outlive its ephemeral topic. Its removal causes no event, because the topic is
// already gone.
func TestWatchSendsGoneOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeReplica(t)
		session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{
			RemoteAddress:    "h:1",
			Hostname:         "h",
			BroadcastAddress: "h",
			TCPPort:          4150,
			HTTPPort:         4151,
			Version:          "1.3.0",
		}))
		f.apply(t, fsm.CreateChannel("e#ephemeral", "c"))
		c := openWatch(t, start(t, quick(f)), "", seen(3))
		c.expect(`3 ready {"index":3}`)
		f.apply(t, fsm.Unregister(session, "e#ephemeral", ""))
		c.expect(`4 gone {"topic":"e#ephemeral","index":4}`)
		f.apply(t, fsm.DeleteChannel("e#ephemeral", "c"))
		for range 2 { // the first heartbeat may have come before the change
			if e, err := c.nextOrBeat(); e.kind != beat {
				t.Fatalf("%v, %v", e, err)
			}
		}
	})
}

// A stream of all topics must not grow with each ephemeral topic that it has seen disappear.
func TestWatchOfAllTopicsForgetsDeletedOnes(t *testing.T) {
	f := newFakeReplica(t)
	s := New(Config{Replica: f})
	c := &watcher{
		s:     s,
		out:   eventWriter{s: s, w: httptest.NewRecorder()},
		all:   true,
		gone:  map[string]bool{},
		table: s.Networks.Table(""),
	}
	if err := c.sendTopic(1, f.registry.State(), "deleted"); err != nil || len(c.gone) > 0 {
		t.Errorf("the stream remembers %v; error %v", c.gone, err)
	}
}

func TestWatchResumes(t *testing.T) {
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateTopic("a"))
	f.apply(t, fsm.CreateTopic("b")) // 3
	f.apply(t, fsm.CreateChannel("b", "c"))
	f.apply(t, fsm.DeleteTopic("a")) // 5
	s := start(t, quick(f))
	const b = ` topic {"topic":"b","index":4,"channels":["c"],"producers":[]}`
	openWatch(t, s, "", seen(5)).expect(`5 ready {"index":5}`)
	openWatch(t, s, "", seen(4)).expect(`4 gone {"topic":"a","index":5}`, `5 ready {"index":5}`)
	openWatch(t, s, "", seen(3)).expect(`3 gone {"topic":"a","index":5}`, "3"+b, `5 ready {"index":5}`)
	openWatch(t, s, "?topic=b", seen(3)).expect("3"+b, `5 ready {"index":5}`)
	openWatch(t, s, "?topic=b", seen(4)).expect(`5 ready {"index":5}`)

	restoreItself(t, f) // the restored registry does not know the deleted topics
	openWatch(t, s, "", seen(5)).expect(`5 ready {"index":5}`)
	openWatch(t, s, "", seen(4)).expect(`0 resync {}`, "0"+b, `5 ready {"index":5}`)
	openWatch(t, s, "?topic=a", seen(4)).expect(`4 gone {"topic":"a","index":5}`, `5 ready {"index":5}`)
	f.apply(t, fsm.CreateChannel("b", "d"))
	restoreItself(t, f)
	openWatch(t, s, "", seen(5)).expect(`5 topic {"topic":"b","index":6,"channels":["c","d"],"producers":[]}`,
		`6 ready {"index":6}`)
}

// restoreItself restores the registry from its own snapshot, which keeps the content but drops the
// record of changes.
func restoreItself(t testing.TB, f *fakeReplica) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	var b bytes.Buffer
	if _, err := f.registry.State().WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	if err := f.registry.Restore(&b); err != nil {
		t.Fatal(err)
	}
}

// A client that stops reading is disconnected in the middle of an event, without a final chunk.
func TestWatcherThatStopsReading(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeReplica(t)
		for i := range 2000 {
			f.apply(t, fsm.CreateChannel("t", fmt.Sprintf("a-channel-of-no-short-name-%d", i)))
		}
		cfg := quick(f)
		cfg.WriteTimeout = ample
		cfg.Watch.Heartbeat = patience
		s := start(t, cfg)
		c := dial(t, s.addr)
		c.send("GET /watch?topic=t HTTP/1.1\r\nHost: h\r\n\r\n")
		if _, err := io.ReadFull(c, make([]byte, 10)); err != nil {
			t.Fatal(err)
		}
		n := 0
		eventually.True(t, patience, "the client is disconnected", func() error {
			n++
			f.apply(t, fsm.CreateChannel("t", fmt.Sprint("c", n)))
			if n := s.open(); n != 0 {
				return fmt.Errorf("%d connections are open", n)
			}
			return nil
		})
		got, err := io.ReadAll(c)
		if err == nil && bytes.HasSuffix(got, []byte("\r\n0\r\n\r\n")) {
			t.Error("the aborted stream was terminated like a complete one")
		}
		t.Logf("%d bytes of %d changes, then %v", len(got), n, err)
	})
}

// WriteTimeout applies to each event, not to the whole stream.
func TestWatchOutlivesTheWriteTimeout(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeReplica(t)
		cfg := quick(f)
		cfg.WriteTimeout, cfg.Watch.Heartbeat = short, patience
		s := start(t, cfg)
		c := openWatch(t, s, "", "")
		c.expect(`1 ready {"index":1}`)
		time.Sleep(2 * short)
		const n = 20 // enough to overflow the buffer
		f.apply(t, fsm.OpenSession(fsm.ProducerInfo{
			RemoteAddress:    "h:1",
			Hostname:         strings.Repeat("h", 8<<10),
			BroadcastAddress: "h",
			TCPPort:          1,
			HTTPPort:         1,
		}))
		for i := range n {
			f.apply(t, fsm.Register(2, fmt.Sprint("t", i), ""))
		}
		for last := uint64(0); last < n+2; {
			e, err := c.next()
			if err != nil {
				t.Fatal(err)
			}
			last = e.id
		}
	})
}

// Close must end the streams, because they never finish by themselves.
func TestCloseEndsWatches(t *testing.T) {
	f := newFakeReplica(t)
	s := start(t, quick(f))
	var clients []*watchClient
	for i := range 50 {
		c := openWatch(t, s, fmt.Sprintf("?topic=t%d", i), "")
		c.expect(fmt.Sprintf(`0 gone {"topic":"t%d","index":0}`, i), `1 ready {"index":1}`)
		clients = append(clients, c)
	}
	closed := make(chan error, 1)
	go func() { closed <- s.Close(context.Background()) }()
	if err := receive(t, closed, "Close"); err != nil {
		t.Error(err)
	}
	for _, c := range clients {
		if e, err := c.next(); err != io.EOF {
			t.Errorf("got %v, %v", e, err)
		}
	}
}

// unsteady is a replica whose readiness a test sets.
type unsteady struct {
	*fakeReplica
	not atomic.Bool
}

func (u *unsteady) Ready() (bool, string) { return !u.not.Load(), "is isolated" }

func TestWatchNeedsAReplicaThatIsReady(t *testing.T) {
	u := &unsteady{fakeReplica: newFakeReplica(t)}
	s := start(t, Config{Replica: u, Watch: WatchConfig{Heartbeat: time.Millisecond}})
	c := openWatch(t, s, "", "")
	c.expect(`1 ready {"index":1}`)
	c.expectLines(": heartbeat", "")
	u.not.Store(true)
	const reason = ": this replica is no longer ready; try another replica\n\n"
	rest, err := io.ReadAll(c.lines)
	if err != nil || strings.ReplaceAll(string(rest), ": heartbeat\n\n", "") != reason {
		t.Errorf("got %q, %v", rest, err)
	}
	get(t, s, "/watch").expect(t, "not ready", 503, `{"message":"NOT_READY"}`)
	u.not.Store(false)
	openWatch(t, s, "", "").expect(`1 ready {"index":1}`)
}

func TestWatchFails(t *testing.T) {
	f := newFakeReplica(t)
	f.readErr = api.ErrOverloaded
	get(t, start(t, quick(f)), "/watch").expect(t, "cannot be read", 503, `{"message":"OVERLOADED"}`)

	f = newFakeReplica(t)
	var reads atomic.Int64
	f.onRead = func(context.Context) error {
		if reads.Add(1) == 2 { // counted after the request's own read
			return api.ErrOverloaded
		}
		return nil
	}
	get(t, start(t, quick(f)), "/watch", "Last-Event-ID", "1").expect(t, "cannot resume", 503, `{"message":"STALE"}`)
}

func TestInvalidWatchParameters(t *testing.T) {
	s := start(t, quick(newFakeReplica(t)))
	many := strings.Builder{}
	for i := range maxWatched {
		fmt.Fprintf(&many, "topic=%d&", i)
	}
	openWatch(t, s, "?"+many.String()+"topic=1", "") // a duplicate counts once
	get(t, s, "/watch?"+many.String()+"topic=x").expect(t, "one topic too many", 400, `{"message":"TOO_MANY_TOPICS",`+
		`"reason":"the stream exceeds the limit of 1000 topics; watch all topics, or use several streams"}`)
	for query, want := range map[string]string{
		"?topic=":             "INVALID_ARG_TOPIC",
		"?topic=*":            "INVALID_ARG_TOPIC",
		"?topic=a&topic=b%20": "INVALID_ARG_TOPIC",
		"?topic=%":            "INVALID_REQUEST",
	} {
		get(t, s, "/watch"+query).expect(t, query[:min(20, len(query))], 400, `{"message":"`+want+`"}`)
	}
	for _, id := range []string{"x", "01234567-x", "18446744073709551616"} {
		get(t, s, "/watch", "Last-Event-ID", id).expect(t, id, 400, `{"message":"INVALID_LAST_EVENT_ID"}`)
	}
}

// subscribing exposes the subscriptions of streams to the test.
type subscribing struct {
	*fakeReplica
	made chan *fsm.Watcher
}

func (s subscribing) Watch(keys ...fsm.WatchKey) *fsm.Watcher {
	made := s.fakeReplica.Watch(keys...)
	s.made <- made
	return made
}

// A stream cancels its subscription when it ends.
func TestWatchUnsubscribesWhenItEnds(t *testing.T) {
	f := newFakeReplica(t)
	replica := subscribing{f, make(chan *fsm.Watcher, 1)}
	s := startServer(t, Config{Replica: replica})
	c := openWatch(t, s, "?topic=a", "")
	c.expect(`0 gone {"topic":"a","index":0}`, `1 ready {"index":1}`)
	s.shut() // waits until the stream has ended
	f.apply(t, fsm.CreateTopic("a"))
	if _, changed := (<-replica.made).Take(); len(changed) > 0 {
		t.Errorf("the stopped watcher still recorded changes to %v", changed)
	}
}
