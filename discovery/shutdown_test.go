package discovery

import (
	"context"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// In each case, the matching requests hang, and take a second to end once they are canceled.
func TestRunWaitsForItsRequests(t *testing.T) {
	hasPath := func(path string) func(*url.URL) bool { return func(u *url.URL) bool { return u.Path == path } }
	for name, tt := range map[string]struct {
		publishes bool
		address   string
		hangs     func(*url.URL) bool
	}{
		"opening a stream":        {false, "r1:4161", hasPath("/watch")},
		"polling beside a stream": {false, "r1:4161", hasPath("/lookup")},
		"choosing a port":         {false, "r1", func(u *url.URL) bool { return u.Port() == "" }},
		"asking for a list":       {true, "r1:4161", hasPath("/publishers")},
		"waiting for a change":    {true, "r1:4161", func(u *url.URL) bool { return u.Query().Has("wait") }},
		"asking for overlays":     {true, "r1:4161", func(u *url.URL) bool { return !u.Query().Has("max_stale") }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				host := &fakeHost{net: newNet(t, "r1"), ports: map[string]string{"4161": slow}}
				var hanging atomic.Int32
				transport := roundTripFunc(func(r *http.Request) (*http.Response, error) {
					if !tt.hangs(r.URL) {
						return host.RoundTrip(r)
					}
					hanging.Add(1)
					defer hanging.Add(-1)
					<-r.Context().Done()
					time.Sleep(time.Second)
					return nil, r.Context().Err()
				})
				log, output := logged()
				cfg := Config{
					Topic:     "t#ephemeral",
					Addresses: []string{tt.address},
					Client:    &http.Client{Transport: transport},
					Logger:    log,
				}
				ctx, cancel := context.WithCancel(t.Context())
				var before string
				go func() {
					for hanging.Load() == 0 {
						time.Sleep(1100 * time.Millisecond)
					}
					before = output()
					cancel()
				}()
				if tt.publishes {
					list, _ := NewPublishers(cfg)
					_ = list.Run(ctx)
				} else {
					d, _ := New(cfg)
					_ = d.Run(ctx, newFakeConsumer(t))
				}
				if n := hanging.Load(); n > 0 {
					t.Errorf("Run has returned during %d requests", n)
				}
				if output() != before {
					t.Errorf("the cancellation is logged:\n%s", output())
				}
			})
		})
	}
}

// closeCounter is a transport that counts the calls of CloseIdleConnections.
type closeCounter struct {
	fixedResponse
	calls int
}

func (c *closeCounter) CloseIdleConnections() { c.calls++ }

// The program may use its client for other requests too.
func TestRunClosesOnlyItsOwnClient(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for client, want := range map[*http.Client]int{nil: 1, {}: 0} {
		list, err := NewPublishers(Config{Addresses: threeNames, Client: client})
		if err != nil {
			t.Fatal(err)
		}
		forPublishers, forConsumer := &closeCounter{}, &closeCounter{}
		list.source.client.Transport = forPublishers
		_ = list.Run(ctx)
		list.source.client.Transport = forConsumer
		list.source.run(ctx)
		if forPublishers.calls != want || forConsumer.calls != want {
			t.Errorf("closed %d and %d times, want %d", forPublishers.calls, forConsumer.calls, want)
		}
	}
}

// A transport calls its Proxy function within the request, which lets the test prolong a redial.
func TestRunEndsItsRedials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next, dns := startSite(t, "old", a), startSite(t, "new", b), &names{}
		dns.target.Store(old)
		var hangs, isHanging atomic.Bool
		proxy := func(r *http.Request) (*url.URL, error) {
			if deadline, _ := r.Context().Deadline(); hangs.Load() && time.Until(deadline) == redialTimeout {
				isHanging.Store(true)
				defer isHanging.Store(false)
				<-r.Context().Done()
				time.Sleep(time.Second)
			}
			return nil, r.Context().Err()
		}
		consumer, stop := newNet(t).begin(t, func(cfg *Config) {
			cfg.Addresses = threeNames[:1]
			cfg.Client = &http.Client{Transport: &http.Transport{DialContext: dns.dial, Proxy: proxy}}
		})
		dns.target.Store(next)
		time.Sleep(90 * time.Second)
		consumer.expect("+"+a, "+"+b)
		for hangs.Store(true); !isHanging.Load(); {
			time.Sleep(time.Second)
		}
		_ = stop()
		if isHanging.Load() {
			t.Error("Run has returned during a redial")
		}
		if n := len(next.open(http.StateIdle)); n > 0 {
			t.Errorf("%d connections are left open", n)
		}
	})
}
