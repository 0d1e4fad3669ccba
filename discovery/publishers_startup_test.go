package discovery

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// show changes the list, and returns at the moment when Publishers receives it.
func (p *pool) show(having, others string) {
	synctest.Sleep(publishersPause)
	p.set(having, others)
	synctest.Wait()
}

// publish calls Publish with a send function that fails at the given addresses.
func publish(ctx context.Context, list *Publishers, failing ...string) (tried []string, took time.Duration, err error) {
	began := time.Now()
	err = list.Publish(ctx, func(address string) error {
		tried = append(tried, address)
		if slices.Contains(failing, address) {
			return errRefused
		}
		return nil
	})
	return tried, time.Since(began), err
}

func TestNewNsqdComesAfterTheHealthyOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		p.set("a", "b")
		list := p.begin()
		p.show("a", "b c")
		expect := func(want ...string) {
			t.Helper()
			for range 2 { // The order rotates.
				if got := list.Addresses(); !slices.Equal(got, want) {
					t.Errorf("the order is %v, want %v", got, want)
				}
			}
		}
		list.Failed(a)
		expect(b, c, a)
		time.Sleep(5*time.Second - time.Millisecond)
		expect(a, b, c)
		time.Sleep(time.Millisecond)
		if one, next := list.Addresses(), list.Addresses(); one[1] == next[1] {
			t.Errorf("after 5 s, b and c do not take turns: %v and %v", one, next)
		}
	})
}

func TestWhichNsqdsAreNew(t *testing.T) {
	const followed, overlays = "http://r1:4161", ""
	type update struct {
		from string
		list []nsqd
	}
	empty, withTopic := []nsqd{{Host: "a", Port: 4150}}, []nsqd{{Host: "a", Port: 4150, HasTopic: true}}
	// The updates are a second apart.
	for name, tt := range map[string]struct {
		updates []update
		wait    time.Duration
	}{
		"in the first list":       {[]update{{followed, empty}}, 0},
		"appears":                 {[]update{{followed, nil}, {followed, empty}}, 5 * time.Second},
		"appears in an overlay":   {[]update{{followed, nil}, {overlays, empty}}, 5 * time.Second},
		"is listed again":         {[]update{{followed, nil}, {followed, empty}, {followed, empty}}, 4 * time.Second},
		"appears with the topic":  {[]update{{followed, nil}, {followed, withTopic}}, 0},
		"gets the topic":          {[]update{{followed, nil}, {followed, empty}, {followed, withTopic}}, 0},
		"deletes the topic":       {[]update{{followed, withTopic}, {followed, empty}}, 0},
		"leaves and returns":      {[]update{{followed, empty}, {followed, nil}, {followed, empty}}, 5 * time.Second},
		"is missed by an overlay": {[]update{{overlays, empty}, {overlays, nil}, {overlays, empty}}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				list, err := NewPublishers(Config{Addresses: []string{"r1"}})
				if err != nil {
					t.Fatal(err)
				}
				for _, u := range tt.updates {
					time.Sleep(time.Second)
					list.take(u.list, u.from)
				}
				if _, took, err := publish(t.Context(), list); err != nil || took != tt.wait {
					t.Errorf("Publish returned %v after %v, want a wait of %v", err, took, tt.wait)
				}
			})
		})
	}
}

func TestOldestNewNsqdComesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		list := p.begin()
		p.show("", "b")
		p.show("", "a b")
		for range 2 { // The order rotates.
			if got := list.Addresses(); !slices.Equal(got, []string{b, a}) {
				t.Errorf("the order is %v", got)
			}
		}
	})
}

// A rejection must not look like a cancellation that Publish did not act on.
func TestCancellationDuringSendAddsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		p.set("a", "")
		ctx, cancel := context.WithCancel(t.Context())
		err := p.begin().Publish(ctx, func(string) error {
			cancel()
			return errRefused
		})
		if !errors.Is(err, errRefused) || errors.Is(err, context.Canceled) {
			t.Errorf("the error is %v", err)
		}
	})
}

// The wait also applies to an nsqd that only a replica without a quorum knows.
func TestPublishWaitsForAnUncommittedNsqd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cutOff := fixedResponse{http.StatusOK, `{"publishers":[{"broadcast_address":"a","tcp_port":4150}]}`,
			"X-Raftlookup-Overlay: true"}
		list, err := NewPublishers(Config{
			Addresses: []string{"r1:4161", "r2:4161"},
			Client: &http.Client{Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
				switch {
				case r.URL.Hostname() == "r1":
					return fixedResponse{http.StatusOK, `{"publishers":[],"producers":[]}`, ""}.RoundTrip(r)
				case r.URL.Query().Has("max_stale"):
					return fixedResponse{status: http.StatusServiceUnavailable}.RoundTrip(r)
				}
				return cutOff.RoundTrip(r)
			})},
		})
		if err != nil {
			t.Fatal(err)
		}
		go list.Run(t.Context())
		synctest.Wait()
		for _, want := range []time.Duration{5 * time.Second, 0} {
			if _, took, err := publish(t.Context(), list); err != nil || took != want {
				t.Errorf("Publish returned %v after %v, want a wait of %v", err, took, want)
			}
			time.Sleep(time.Minute)
		}
	})
}

// In each case, a has the topic, and b has just appeared without it.
func TestPublishWaitsForANewNsqd(t *testing.T) {
	errShutdown := errors.New("shutting down")
	for name, tt := range map[string]struct {
		timeout time.Duration
		failing []string
		// during runs 1,050 ms after the call begins.
		during func(p *pool, cancel context.CancelCauseFunc)
		tried  []string
		took   time.Duration
		errs   []error
	}{
		"not while another works": {tried: []string{a}},
		"after the other fails":   {failing: []string{a}, tried: []string{a, b}, took: 5 * time.Second},
		"for half of the deadline": {
			timeout: 4 * time.Second,
			failing: []string{a},
			tried:   []string{a, b},
			took:    2 * time.Second,
		},
		"until it has the topic": {
			failing: []string{a},
			during:  func(p *pool, _ context.CancelCauseFunc) { p.set("a b", "") },
			tried:   []string{a, b},
			took:    1100 * time.Millisecond,
		},
		"tries each nsqd once": {
			failing: []string{a, b},
			tried:   []string{a, b},
			took:    5 * time.Second,
			errs:    []error{errRefused},
		},
		"only once, and skips it if it is drained": {
			failing: []string{a},
			during:  func(p *pool, _ context.CancelCauseFunc) { p.set("a", "c") },
			tried:   []string{a, c},
			took:    5 * time.Second,
		},
		"until it is canceled": {
			failing: []string{a},
			during:  func(_ *pool, cancel context.CancelCauseFunc) { cancel(errShutdown) },
			tried:   []string{a},
			took:    1050 * time.Millisecond,
			errs:    []error{errRefused, errShutdown},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPool(t)
				p.set("a", "")
				list := p.begin()
				p.show("a", "b")
				ctx, cancel := context.WithCancelCause(t.Context())
				defer cancel(nil)
				if tt.timeout > 0 {
					var stop context.CancelFunc
					ctx, stop = context.WithTimeout(ctx, tt.timeout)
					defer stop()
				}
				if tt.during != nil {
					time.AfterFunc(1050*time.Millisecond, func() { tt.during(p, cancel) })
				}
				tried, took, err := publish(ctx, list, tt.failing...)
				if !slices.Equal(tried, tt.tried) || took != tt.took {
					t.Errorf("tried %v in %v, want %v in %v", tried, took, tt.tried, tt.took)
				}
				lacks := func(want error) bool { return !errors.Is(err, want) }
				if (err == nil) != (tt.errs == nil) || slices.ContainsFunc(tt.errs, lacks) {
					t.Errorf("the error is %v, want %v", err, tt.errs)
				}
			})
		})
	}
}

// In each case, the new nsqd b is the only one that works. The list does not say who has the topic,
// as when Topic is empty.
func TestPublishWithAShortDeadline(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		// listedFor is how long b has been listed when the call begins.
		listedFor time.Duration
		timeout   time.Duration
		// failure is how long the attempt on the older nsqd a takes.
		failure time.Duration
		// aListedFor is how long a had been listed when b appeared, if a is new too.
		aListedFor time.Duration
		wait       time.Duration
	}{
		"a second":                {timeout: time.Second, wait: 500 * ms},
		"less than a second":      {timeout: 300 * ms, wait: 150 * ms},
		"a later call":            {listedFor: 400 * ms, timeout: time.Second, wait: 100 * ms},
		"after half a second":     {listedFor: 500 * ms, timeout: time.Second},
		"more than a second":      {listedFor: 500 * ms, timeout: 1002 * ms, wait: 501 * ms},
		"shortened by a failure":  {timeout: 1200 * ms, failure: 300 * ms, wait: 200 * ms},
		"used up by a failure":    {timeout: 400 * ms, failure: 380 * ms, wait: 10 * ms},
		"after a slow failure":    {timeout: 5 * time.Second, failure: 4500 * ms},
		"after another new fails": {aListedFor: time.Second, timeout: time.Second, wait: 500 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				list, err := NewPublishers(Config{Addresses: []string{"r1"}})
				if err != nil {
					t.Fatal(err)
				}
				both := []nsqd{{Host: "a", Port: 4150}, {Host: "b", Port: 4150}}
				if tt.aListedFor > 0 {
					list.take(nil, "http://r1:4161")
				}
				list.take(both[:1], "http://r1:4161")
				time.Sleep(tt.aListedFor)
				list.take(both, "http://r1:4161")
				time.Sleep(tt.listedFor)
				ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
				defer cancel()
				began := time.Now()
				err = list.Publish(ctx, func(address string) error {
					if address == a {
						time.Sleep(tt.failure)
						return errRefused
					}
					return nil
				})
				if wait := time.Since(began) - tt.failure; err != nil || wait != tt.wait {
					t.Errorf("Publish returned %v after a wait of %v, want %v", err, wait, tt.wait)
				}
			})
		})
	}
}

// In each case, a and b have the topic, b has just failed, and the attempt on a takes over a second.
func TestListChangesDuringAnAttempt(t *testing.T) {
	const followed, overlays = "http://r1:4161", ""
	nsqdA, nsqdB := nsqd{Host: "a", Port: 4150, HasTopic: true}, nsqd{Host: "b", Port: 4150, HasTopic: true}
	nsqdC := nsqd{Host: "c", Port: 4150}
	for name, tt := range map[string]struct {
		from string
		list []nsqd
		next string
	}{
		// Otherwise one call would meet all hung nsqds, as their absences end one after another.
		"the order stays":         {followed, []nsqd{nsqdA, nsqdB, nsqdC}, c},
		"the next one is drained": {followed, []nsqd{nsqdA, nsqdB}, b},
		"it is replaced":          {followed, []nsqd{nsqdA, {Host: "d", Port: 4150, HasTopic: true}}, "d:4150"},
		"an overlay misses it":    {overlays, []nsqd{nsqdA}, c},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				list, err := NewPublishers(Config{Addresses: []string{"r1"}})
				if err != nil {
					t.Fatal(err)
				}
				list.take([]nsqd{nsqdA, nsqdB, nsqdC}, followed)
				list.Failed(b)
				var tried []string
				err = list.Publish(t.Context(), func(address string) error {
					if tried = append(tried, address); address != a {
						return nil
					}
					time.Sleep(2 * time.Second)
					list.take(tt.list, tt.from)
					return errRefused
				})
				if err != nil || !slices.Equal(tried, []string{a, tt.next}) {
					t.Errorf("tried %v (%v), want %s after %s", tried, err, tt.next, a)
				}
			})
		})
	}
}

// Two nsqds have the topic. While the attempt on one fails, the other is drained, and the absence of
// the hung nsqd h ends.
func TestDrainDuringAnAttemptKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list, err := NewPublishers(Config{Addresses: []string{"r1"}})
		if err != nil {
			t.Fatal(err)
		}
		staying := []nsqd{{Host: "c", Port: 4150}, {Host: "h", Port: 4150, HasTopic: true}}
		leaving := []nsqd{{Host: "a", Port: 4150, HasTopic: true}, {Host: "b", Port: 4150, HasTopic: true}}
		list.take(slices.Concat(leaving, staying), "http://r1:4161")
		list.Failed("h:4150")
		var tried []string
		err = list.Publish(t.Context(), func(address string) error {
			if tried = append(tried, address); len(tried) > 1 {
				return nil
			}
			time.Sleep(2 * time.Second)
			list.take(staying, "http://r1:4161")
			return errRefused
		})
		if err != nil || !slices.Equal(tried[1:], []string{c}) {
			t.Errorf("tried %v (%v), want %s second", tried, err, c)
		}
	})
}

func TestCallEndsWhileFailingNsqdsAreReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 10
		list, err := NewPublishers(Config{Addresses: []string{"r1"}})
		if err != nil {
			t.Fatal(err)
		}
		attempts := 0
		rollOut := func() {
			var fleet []nsqd
			for i := range size {
				fleet = append(fleet, nsqd{Host: "n", Port: 2*attempts + i, HasTopic: true})
			}
			list.take(fleet, "http://r1:4161")
		}
		rollOut()
		err = list.Publish(t.Context(), func(string) error {
			if attempts++; attempts > 2*size {
				return nil
			}
			rollOut()
			return errRefused
		})
		if !errors.Is(err, errRefused) || attempts < size {
			t.Errorf("%d attempts: %v", attempts, err)
		}
	})
}

func TestPublishWithoutRun(t *testing.T) {
	const never = time.Minute
	for name, tt := range map[string]struct {
		// runAt is when Run is called, if ever. It runs for ten seconds, and no replica responds.
		runAt, timeout time.Duration
		want           time.Duration
		blamesRun      bool
	}{
		"it is never called":       {never, time.Hour, runPatience, true},
		"the deadline comes first": {never, time.Second, time.Second, true},
		"it is called late":        {time.Second, 8 * time.Second, 8 * time.Second, false},
		"it has returned":          {time.Second, time.Hour, 3 * runPatience, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				down := &http.Client{Transport: fixedResponse{status: http.StatusServiceUnavailable}}
				list, err := NewPublishers(Config{Addresses: []string{"r1:4161"}, Client: down})
				if err != nil {
					t.Fatal(err)
				}
				running, stop := context.WithTimeout(t.Context(), tt.runAt+10*time.Second)
				defer stop()
				defer time.AfterFunc(tt.runAt, func() { _ = list.Run(running) }).Stop()
				ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
				defer cancel()
				_, took, err := publish(ctx, list)
				if err == nil || took != tt.want || errors.Is(err, errNotRunning) != tt.blamesRun {
					t.Errorf("after %v: %v", took, err)
				}
			})
		})
	}
}

// The attempt on a leaves no time to wait for the new nsqd c. Meanwhile the absence of b ends, and
// that of d ends during the next attempt.
func TestReadyNsqdMovesAheadOfANewOneOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list, err := NewPublishers(Config{Addresses: []string{"r1"}})
		if err != nil {
			t.Fatal(err)
		}
		older := []nsqd{{Host: "a", Port: 4150}, {Host: "b", Port: 4150}, {Host: "d", Port: 4150}}
		list.take(older, "http://r1:4161")
		list.take(append(older, nsqd{Host: "c", Port: 4150}), "http://r1:4161")
		list.Failed(b)
		time.Sleep(300 * time.Millisecond)
		list.Failed("d:4150")
		time.Sleep(400 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var tried []string
		err = list.Publish(ctx, func(address string) error {
			if tried = append(tried, address); address == c {
				return nil
			}
			time.Sleep(400 * time.Millisecond)
			return errRefused
		})
		if want := []string{a, b, c}; err != nil || !slices.Equal(tried, want) {
			t.Errorf("tried %v (%v), want %v", tried, err, want)
		}
	})
}

// lateContext has passed its deadline when Publish ends its wait, as after a pause of the process.
type lateContext struct {
	context.Context
}

func (lateContext) Deadline() (time.Time, bool) { return time.Now().Add(time.Minute), true }

func TestDeadlineDuringTheWaitIsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		list := p.begin()
		p.show("", "a")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if tried, _, err := publish(lateContext{ctx}, list); err != nil || len(tried) != 1 {
			t.Errorf("tried %v: %v", tried, err)
		}
	})
}
