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
			if next < staleRecheck || next > limit {
				t.Errorf("%s: next check after %s is out of range", name, next)
			}
		}
	}
}

// agingReplica is a replica whose age a test sets.
type agingReplica struct {
	*fakeReplica
	age atomic.Int64
}

func (f *agingReplica) FreshAsOf() time.Time { return time.Now().Add(-time.Duration(f.age.Load())) }

// A stream ends when its replica becomes stale. A stream that starts at a stale replica continues,
// unless the client has set max_stale.
func TestWatchOfAStaleReplica(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeReplica(t)
		aged := &agingReplica{fakeReplica: f}
		cfg := quick(f)
		cfg.Replica, cfg.Watch.Heartbeat = aged, patience
		s := start(t, cfg)
		const begin = `1 ready {"index":1}`
		gone := `0 gone {"topic":"a","index":0}`
		plain, strict := openWatch(t, s, "?topic=a", ""), openWatch(t, s, "?topic=a&max_stale=1s", "")
		plain.expect(gone, begin)
		strict.expect(gone, begin)
		began := time.Now()
		aged.age.Store(int64(time.Hour))
		for name, c := range map[string]*watchClient{"plain": plain, "strict": strict} {
			c.expectLines(": this replica has lost contact with the leader and may be stale; try another replica", "")
			if e, err := c.next(); !errors.Is(err, io.EOF) {
				t.Errorf("%s: %v, %v", name, e, err)
			}
		}
		t.Logf("ended after %s", time.Since(began))

		response := askToWatch(t.Context(), t, s, "?topic=a&max_stale=1s", "")
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(body), "STALE") {
			t.Errorf("%s %s, want 503 STALE", response.Status, body)
		}
		openWatch(t, s, "?topic=a", "").expect(gone, begin)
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
