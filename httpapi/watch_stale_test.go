package httpapi

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestStaleness(t *testing.T) {
	const limit, old = 2 * time.Second, 3 * time.Second
	for name, c := range map[string]struct {
		requested bool
		// ages holds the age at each check. The stream ends at the last one, unless that is 0.
		ages []time.Duration
	}{
		"fresh":                    {false, []time.Duration{1, limit, 0}},
		"lost":                     {false, []time.Duration{1, old, old}},
		"lost, with a limit":       {true, []time.Duration{1, old, old}},
		"paused":                   {false, []time.Duration{1, old, 1, old, 0}},
		"stale from the beginning": {false, []time.Duration{old, old, -1, old, 0}},
		"stale, with a limit":      {true, []time.Duration{old, old}},
		"stale, fresh, then stale": {false, []time.Duration{old, old, 1, old, -1}},
	} {
		f := staleness{limit: limit, requested: c.requested}
		for i, age := range c.ages {
			expired, next := f.check(age)
			if last := i == len(c.ages)-1 && age != 0; expired != last {
				t.Errorf("%s: check %d at age %s: expired = %v", name, i, age, expired)
			}
			if next < staleRecheck || next > max(limit-max(age, 0), staleRecheck) {
				t.Errorf("%s: next check after %s is out of range", name, next)
			}
		}
	}
}

// contact is what a replica knows about its own staleness.
type contact struct {
	// age is negative if the replica has never heard from a leader.
	age      time.Duration
	usesView bool
}

// agingReplica is a replica whose contact a test sets.
type agingReplica struct {
	*fakeReplica
	age      atomic.Int64
	usesView atomic.Bool
}

func (f *agingReplica) set(c contact) {
	f.age.Store(int64(c.age))
	f.usesView.Store(c.usesView)
}

func (f *agingReplica) FreshAsOf() time.Time {
	if age := time.Duration(f.age.Load()); age >= 0 {
		return time.Now().Add(-age)
	}
	return time.Time{}
}

func (f *agingReplica) UsesView() bool { return f.usesView.Load() }

// startAging starts a server whose replica is fresh, and whose streams send no heartbeats.
func startAging(t *testing.T) (*running, *agingReplica) {
	t.Helper()
	f := &agingReplica{fakeReplica: newFakeReplica(t)}
	return start(t, Config{Replica: f, StreamsYield: true, Watch: WatchConfig{Heartbeat: time.Hour}}), f
}

// openReady opens a stream of an empty registry, and reads its first event.
func openReady(t *testing.T, s *running, query string) *watchClient {
	t.Helper()
	c := openWatch(t, s, query, "")
	c.expect(`1 ready {"index":1}`)
	return c
}

// expectStaleEnd checks that the stream ends as stale within the given time.
func (c *watchClient) expectStaleEnd(within time.Duration) {
	c.t.Helper()
	began := time.Now()
	c.expectLines(": this replica has no leader or cannot commit, and may be stale; try another replica", "")
	if e, err := c.next(); !errors.Is(err, io.EOF) || time.Since(began) > within {
		c.t.Errorf("got %v, %v after %s, want the end within %s", e, err, time.Since(began), within)
	}
}

func TestWatchOfAFreshRegistryOutlastsTheView(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := &agingReplica{fakeReplica: newFakeReplica(t)}
		f.set(contact{usesView: true})
		openReady(t, start(t, Config{Replica: f}), "?max_stale=1s")
	})
}

// A stream ends when its replica becomes stale. A stream that starts at a stale replica continues
// until that happens again, unless the client has set max_stale.
func TestWatchOfAStaleReplica(t *testing.T) {
	for name, stale := range map[string]contact{
		"cut off":                            {age: time.Hour},
		"never heard from a leader":          {age: -1},
		"hears the leader but cannot commit": {usesView: true},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				s, f := startAging(t)
				plain, strict := openReady(t, s, ""), openReady(t, s, "?max_stale=1s")
				f.set(stale)
				strict.expectStaleEnd(time.Second + 2*staleRecheck)
				plain.expectStaleEnd(time.Second + staleRecheck)

				get(t, s, "/watch?max_stale=1s").expect(t, "max_stale", 503, `{"message":"STALE"}`)
				late := openReady(t, s, "")
				time.Sleep(3 * time.Second)
				f.apply(t, fsm.CreateTopic("a"))
				late.expect(`2 topic {"topic":"a","index":2,` + nobody)

				f.set(contact{})
				time.Sleep(time.Second)
				f.set(stale)
				late.expectStaleEnd(2 * time.Second)
			})
		})
	}
}

// Each stream has its own limit, and outlasts any number of short pauses.
func TestWatchOfASlightlyStaleReplica(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s, f := startAging(t)
		plain, strict := openReady(t, s, ""), dial(t, s.addr)
		strict.send("GET /watch?max_stale=1s HTTP/1.1\r\nHost: h\r\n\r\n")
		time.Sleep(staleRecheck)
		f.set(contact{age: 2 * time.Second})
		// The connection ends too, so that a load balancer can choose another replica.
		if got := strict.receive(); !strings.Contains(got, "may be stale") ||
			!strings.Contains(got, "Connection: close\r\n") {
			t.Errorf("got %q", got)
		}
		time.Sleep(time.Second + staleRecheck/2)
		for range 2 {
			f.set(contact{age: time.Hour})
			time.Sleep(staleRecheck)
			f.set(contact{age: 2 * time.Second})
			time.Sleep(staleRecheck)
		}
		f.apply(t, fsm.CreateTopic("a"))
		plain.expect(`2 topic {"topic":"a","index":2,` + nobody)
		f.set(contact{age: 2*time.Second + 1})
		plain.expectStaleEnd(2 * staleRecheck)
	})
}

// A client may choose the heartbeat interval, and a header reports the interval in effect.
func TestWatchHeartbeat(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := start(t, Config{Replica: newFakeReplica(t)})
		for query, want := range map[string]string{
			"":               "10000",
			"?heartbeat=1s":  "1000",
			"?heartbeat=1ns": "500",
			"?heartbeat=1h":  "60000",
		} {
			c := openWatch(t, s, query, "")
			if got := c.header.Get("X-Raftlookup-Heartbeat"); got != want {
				t.Errorf("%q: heartbeat interval is %q ms, want %s", query, got, want)
			}
			c.close()
		}
		c := openWatch(t, s, "?topic=a&heartbeat=500ms", "")
		c.expect(`0 gone {"topic":"a","index":0}`, `1 ready {"index":1}`)
		c.expectLines(": heartbeat", "")
		if q, problem := s.parseWatchQuery(httptest.NewRequest("GET", watchPath+"?max_stale=0", nil)); problem != nil ||
			q.stale.limit != 0 || !q.stale.requested {
			t.Errorf("max_stale=0 is %+v, problem %+v", q.stale, problem)
		}
		for _, query := range []string{"heartbeat=x", "heartbeat=0", "heartbeat=-1s", "max_stale=x", "max_stale=-1s"} {
			response := askToWatch(t.Context(), t, s, "?"+query, "")
			_ = response.Body.Close()
			if response.StatusCode != http.StatusBadRequest {
				t.Errorf("%s: %s", query, response.Status)
			}
		}
	})
}
