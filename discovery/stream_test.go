package discovery

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// watchedBy returns a configuration for the sole replica of net, whose /watch is replaced.
func watchedBy(net *fakeNet, watch roundTripFunc) func(*Config) {
	return func(cfg *Config) {
		cfg.Client.Transport = roundTripFunc(func(r *http.Request) (*http.Response, error) {
			if r.URL.Path == "/watch" {
				return watch(r)
			}
			return net.RoundTrip(r)
		})
	}
}

func TestHowLongAStreamMayBeSilent(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		silence time.Duration
		// asked is the heartbeat parameter, and granted is the header in the response.
		asked, granted string
		want           time.Duration
	}{
		{0, "1s", "1000", 2500 * time.Millisecond},
		{0, "1s", "4000", 8 * s},
		{0, "1s", "0", 2500 * time.Millisecond},
		{0, "1s", "", 2500 * time.Millisecond},
		{10 * s, "4s", "4000", 10 * s},
		{50 * s, "20s", "", 50 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			net := newNet(t, "r1")
			net.set("r1", func(r *fakeReplica) { r.mute = true })
			net.begin(t, func(cfg *Config) {
				cfg.Silence = tt.silence
				watchedBy(net, func(r *http.Request) (*http.Response, error) {
					if q := r.URL.Query(); q.Get("heartbeat") != tt.asked || q.Get("max_stale") != "2s" {
						t.Errorf("%+v: the request is %s", tt, r.URL)
					}
					resp, err := net.RoundTrip(r)
					return withHeader(resp, "X-Raftlookup-Heartbeat", tt.granted), err
				})(cfg)
			})
			time.Sleep(tt.want - time.Millisecond)
			before := net.takeWatches()
			time.Sleep(firstDelay * 2)
			if after := net.takeWatches(); before != 1 || after != 1 {
				t.Errorf("%+v: %d streams before the limit, and %d after it", tt, before, after)
			}
		})
	}
}

func TestLimitOnStreamsFallsBackToPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2", "r3")
		net.lists(a)
		var hasRoom atomic.Bool
		var refusals atomic.Int32
		consumer, _ := net.begin(t, watchedBy(net, func(r *http.Request) (*http.Response, error) {
			if hasRoom.Load() {
				return net.RoundTrip(r)
			}
			refusals.Add(1)
			return fixedResponse{status: http.StatusTooManyRequests, body: `{"message":"LIMIT_REACHED"}`}.RoundTrip(r)
		}))
		consumer.expect("+" + a)
		time.Sleep(time.Minute)
		if n := refusals.Load(); n > 3*5 { // Each costs the replica a connection.
			t.Errorf("three replicas have refused %d streams in a minute", n)
		}
		net.lists(b)
		time.Sleep(2 * lastDelay)
		consumer.expect("+" + b)
		time.Sleep(time.Minute)
		consumer.expect("-" + a)
		hasRoom.Store(true)
		time.Sleep(refusalPause + 2*lastDelay)
		if net.followed() == "" {
			t.Error("no stream was opened once there was room")
		}
	})
}

// A proxy may cut a stream short, hold it back, or replace it.
func TestStreamWithoutTheTopicFallsBackToPolling(t *testing.T) {
	streamOf := func(text string) roundTripFunc {
		return fixedResponse{http.StatusOK, text, "Content-Type: text/event-stream"}.RoundTrip
	}
	for name, tt := range map[string]struct {
		watch roundTripFunc
		// first is the time until the first poll, and interval is the time between polls in the long run.
		first, interval time.Duration
	}{
		"empty":            {streamOf(""), 0, lastDelay},
		"only a heartbeat": {streamOf(": heartbeat\n\n"), 0, lastDelay},
		"an invalid event": {streamOf("event: topic\ndata: {}\n\n"), 0, lastDelay},
		"a page":           {fixedResponse{status: http.StatusOK}.RoundTrip, 0, 15 * time.Second},
		"no response": {
			func(r *http.Request) (*http.Response, error) { return listAfter(r, time.Hour) },
			requestTimeout, requestTimeout + lastDelay,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNet(t, "r1")
				net.lists(a)
				consumer, _ := net.begin(t, watchedBy(net, tt.watch))
				time.Sleep(tt.first)
				consumer.expect("+" + a)
				time.Sleep(30 * time.Second)
				net.takeRequests()
				time.Sleep(5 * tt.interval)
				if n := len(net.takeRequests()); n < 4 || n > 6 {
					t.Errorf("%d polls in %v, want 5", n, 5*tt.interval)
				}
			})
		})
	}
}

// An unread body closes the connection, so that the next request resolves the name again.
func TestNsqlookupdKeepsItsConnectionOnlyWhilePollsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "l1")
		var body *strings.Reader
		net.begin(t, watchedBy(net, func(r *http.Request) (*http.Response, error) {
			net.mu.Lock()
			defer net.mu.Unlock()
			body = strings.NewReader(`{"message":"NOT_FOUND"}`)
			return respond(r, http.StatusNotFound, "application/json", io.NopCloser(body)), nil
		}))
		for _, isDown := range []bool{false, true, false} {
			net.set("l1", func(r *fakeReplica) { r.down = isDown })
			synctest.Sleep(2 * nextPoll)
			if isRead := body.Len() == 0; isRead != isDown {
				t.Errorf("polls fail: %t; the body is read: %t", isDown, isRead)
			}
		}
	})
}
