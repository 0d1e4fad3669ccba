package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// reader is the copy of the registry that a client builds from its events.
type reader struct {
	topics map[string]string // the /lookup body of each topic
	index  map[string]uint64 // index of each topic's last event on this connection
	events int
	pages  bool // the registry is sent in pages, so an event may repeat
}

func (r *reader) take(t testing.TB, e watched) {
	t.Helper()
	var is struct {
		Topic     string
		Index     uint64
		Channels  json.RawMessage
		Producers json.RawMessage
	}
	if err := json.Unmarshal([]byte(e.data), &is); err != nil {
		t.Fatalf("%v in %s", err, e)
	}
	switch e.kind {
	case "resync":
		clear(r.topics)
		clear(r.index)
		return
	case "ready":
		return
	case "gone":
		delete(r.topics, is.Topic)
	default:
		r.topics[is.Topic] = fmt.Sprintf(`{"channels":%s,"producers":%s}`, is.Channels, is.Producers)
	}
	if before, ok := r.index[is.Topic]; ok && (is.Index < before || is.Index == before && !r.pages) {
		t.Errorf("topic %s went back to index %d from %d", e, is.Index, before)
	}
	r.index[is.Topic] = is.Index
	r.events++
}

// check compares the client's copy with the registry.
func (r *reader) check(t testing.TB, s *fsm.State, names []string) {
	t.Helper()
	for _, name := range names {
		body, ok := s.Lookup(name)
		if got, has := r.topics[name]; has != ok || got != string(body) {
			t.Errorf("%s: the client has %q, %v; want %q, %v", name, got, has, body, ok)
		}
	}
}

// A client that disconnects at any point and resumes ends up with an exact copy of the registry.
func TestWatchLosesNothing(t *testing.T) {
	few := []string{"a", "b", "c", "d", "e", "f#ephemeral"}
	var many []string // enough topics for three pages
	for i := range 5 * watchPage / 2 {
		many = append(many, fmt.Sprint("t", i))
	}
	for _, c := range []struct {
		query          string
		all, watched   []string
		events, change int // maximum events per connection; total changes
	}{
		{"", few, few, 10, 3000},
		{"?topic=b", few, few[1:2], 10, 3000},
		{"?topic=a&topic=c&topic=f%23ephemeral", few, []string{"a", "c", "f#ephemeral"}, 10, 3000},
		{"", many, many, 2 * len(many), 6000},
	} {
		t.Run(fmt.Sprintf("%d topics%s", len(c.all), c.query), func(t *testing.T) {
			seed := rand.Uint64()
			t.Logf("seed %d", seed)
			f := newFakeReplica(t)
			for _, name := range c.all {
				f.apply(t, fsm.CreateTopic(name))
			}
			s := start(t, quick(f))
			done := make(chan uint64, 1)
			go func() { done <- changeAtRandom(t, f, rand.New(rand.NewPCG(seed, 1)), c.all, c.change) }()
			r := &reader{topics: map[string]string{}, pages: len(c.watched) > watchPage}
			readInPieces(t, s, r, c.query, c.events, rand.New(rand.NewPCG(seed, 2)), done)
			r.check(t, f.registry.State(), c.watched)
		})
	}
}

// readInPieces alternates between reading a few events and reconnecting, until it has caught up.
func readInPieces(t *testing.T, s *running, r *reader, query string, most int, random *rand.Rand, done <-chan uint64) {
	t.Helper()
	lastID, final := "", uint64(0)
	for pieces := 1; ; pieces++ {
		c := openWatch(t, s, query, lastID)
		r.index = map[string]uint64{}
		for left := 1 + random.IntN(most); left > 0; left-- {
			e, err := c.nextOrBeat()
			if err != nil {
				t.Fatal(err)
			}
			select {
			case final = <-done:
			default:
			}
			if e.kind == beat && final > 0 {
				break // these topics may have no more events
			} else if e.kind == beat {
				continue
			}
			r.take(t, e)
			lastID = seen(e.id)
			if final > 0 && e.id >= final {
				t.Logf("%d events over %d connections up to index %d", r.events, pieces, final)
				return
			}
		}
		c.close()
	}
}

// changeAtRandom makes random changes, and returns the last index.
func changeAtRandom(t *testing.T, f *fakeReplica, random *rand.Rand, names []string, changes int) uint64 {
	info := fsm.ProducerInfo{
		RemoteAddress:    "h:1",
		Hostname:         "h",
		BroadcastAddress: "h",
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}
	session := f.apply(t, fsm.OpenSession(info))
	// With many topics, avoid changes that cause a resync, because it would hide lost events.
	few := len(names) < watchPage
	for range changes {
		name, channel := names[random.IntN(len(names))], "c"+strconv.Itoa(random.IntN(3))
		switch random.IntN(60) {
		case 0:
			if few {
				restoreItself(t, f)
			}
			continue
		case 1, 2:
			time.Sleep(time.Duration(random.IntN(3)) * time.Millisecond)
			continue
		}
		kinds := []fsm.Change{fsm.CreateTopic(name), fsm.DeleteTopic(name), fsm.CreateChannel(name, channel),
			fsm.DeleteChannel(name, channel), fsm.Register(session, name, ""), fsm.Register(session, name, channel),
			fsm.Unregister(session, name, channel), fsm.Unregister(session, name, "")}
		if few {
			kinds = append(kinds, fsm.SetActive(session, random.IntN(2) == 0))
		}
		if _, err := f.applyChange(kinds[random.IntN(len(kinds))]); err != nil &&
			!errors.Is(err, fsm.ErrChannelNotFound) {
			t.Error(err)
		}
	}
	return f.registry.State().Index()
}

// A topic that changes after its page was sent is sent again after the other pages.
func TestWatchChangesBetweenPages(t *testing.T) {
	f := newFakeReplica(t)
	for i := range watchPage + 1 {
		f.apply(t, fsm.CreateTopic(fmt.Sprintf("t%04d", i)))
	}
	var reads atomic.Int64
	f.onRead = func(context.Context) error {
		const secondPage = 2 // counted after the request's own read
		switch reads.Add(1) {
		case 2 * secondPage:
			return api.ErrOverloaded
		case secondPage:
			f.apply(t, fsm.CreateChannel("t0000", "c"))
			f.apply(t, fsm.CreateChannel("t1000", "c"))
		}
		return nil
	}
	cfg := quick(f)
	log, logged := newLog(slog.LevelError)
	cfg.Logger = log
	s := start(t, cfg)
	readFirstPage := func() *watchClient {
		c := openWatch(t, s, "", "")
		for range watchPage {
			if _, err := c.next(); err != nil {
				t.Fatal(err)
			}
		}
		return c
	}
	c := readFirstPage()
	c.expect(`0 topic {"topic":"t1000","index":1004,"channels":["c"],"producers":[]}`, `1002 ready {"index":1002}`,
		`1002 topic {"topic":"t0000","index":1003,"channels":["c"],"producers":[]}`,
		`1004 topic {"topic":"t1000","index":1004,"channels":["c"],"producers":[]}`)

	if e, err := readFirstPage().next(); err != io.EOF || logged.String() != "" {
		t.Errorf("got %v, %v instead of a page that cannot be read; log: %s", e, err, logged)
	}
}

// Each of many clients gets the events of its own topics.
func TestManyWatchers(t *testing.T) {
	f := newFakeReplica(t)
	s := start(t, quick(f))
	var clients []*watchClient
	for i := range 200 {
		query := fmt.Sprintf("?topic=t%d", i%100)
		if i%10 == 0 {
			query = ""
		}
		c := openWatch(t, s, query, "")
		clients = append(clients, c)
	}
	for i := range 100 {
		f.apply(t, fsm.CreateTopic(fmt.Sprint("t", i)))
	}
	for i, c := range clients {
		want := map[string]bool{fmt.Sprint("t", i%100): true}
		if i%10 == 0 {
			want = map[string]bool{}
			for n := range 100 {
				want[fmt.Sprint("t", n)] = true
			}
		}
		r := &reader{topics: map[string]string{}, index: map[string]uint64{}}
		for len(r.topics) < len(want) {
			e, err := c.next()
			if err != nil {
				t.Fatalf("watcher %d received %d of %d topics: %v", i, len(r.topics), len(want), err)
			}
			r.take(t, e)
		}
		for name := range r.topics {
			if !want[name] {
				t.Errorf("watcher %d received the unwatched topic %s", i, name)
			}
		}
	}
}

// BenchmarkWatch measures the time from a change to its event at a client, with 100,000 other topics and no Interval.
func BenchmarkWatch(b *testing.B) {
	f := newFakeReplica(b)
	for i := range 100_000 {
		f.apply(b, fsm.CreateTopic(fmt.Sprint("t", i)))
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	s := &running{
		Server: New(Config{Replica: f,
			Watch: WatchConfig{Interval: time.Nanosecond}}),
		addr:   l.Addr().String(),
		served: make(chan error, 1),
	}
	go func() { s.served <- s.Serve(l) }()
	b.Cleanup(func() { _ = s.Close(context.Background()) })
	i := 0
	for _, query := range []string{"?topic=t7", ""} {
		b.Run("watch"+query, func(b *testing.B) {
			c := openWatch(b, s, query, seen(f.registry.State().Index()))
			if e, err := c.next(); err != nil || e.kind != "ready" {
				b.Fatal(e, err)
			}
			for ; b.Loop(); i++ {
				change := fsm.CreateChannel("t7", "c")
				if i%2 == 1 {
					change = fsm.DeleteChannel("t7", "c")
				}
				f.apply(b, change)
				if _, err := c.next(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
