package discovery

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// rig is a connector without a source. No listing is repeated, so only the connector's own timers act.
type rig struct {
	*fakeConsumer
	d        *Discovery
	listings chan listing
	output   func() string
}

func startConnector(t *testing.T) rig {
	t.Helper()
	r := newRig(t)
	go newConnector(r.d, r.fakeConsumer).run(t.Context(), r.listings)
	return r
}

func newRig(t *testing.T) rig {
	t.Helper()
	log, output := logged()
	d, err := New(Config{Topic: "t", Addresses: threeNames, AlreadyConnected: errAlready, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	r := rig{newFakeConsumer(t), d, make(chan listing), output}
	d.hangs = r.probe
	return r
}

// lists sends a complete listing.
func (r rig) lists(producers ...string) {
	r.listings <- listing{producers: producers, complete: true}
	synctest.Wait()
}

// hang blocks the attempts to connect to the addresses until release is called.
func (r rig) hang(addresses ...string) (release func()) {
	hang := make(chan struct{})
	r.set(func() {
		for _, address := range addresses {
			r.hangs[address] = hang
		}
	})
	return func() { close(hang) }
}

func (r rig) expectAttempts(address string, want int) {
	r.t.Helper()
	if n := r.attemptsAt(address); n != want {
		r.t.Errorf("%d attempts to connect to %s, want %d", n, address, want)
	}
}

func numbered(n int) (addresses, connections []string) {
	for i := range n {
		addresses = append(addresses, fmt.Sprintf("n%d:4150", i))
		connections = append(connections, "+"+addresses[i])
	}
	return addresses, connections
}

func TestEachProducerHasItsOwnLinger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startConnector(t)
		all, connections := numbered(10)
		r.lists(all...)
		r.expect(connections...)
		for i := range all {
			r.lists(all[i+1:]...)
			time.Sleep(time.Second)
		}
		time.Sleep(34 * time.Second)
		for _, address := range all {
			time.Sleep(time.Second)
			r.expect("-" + address)
		}
		// A program that connects to such an nsqd by itself keeps that connection.
		r.set(func() { r.connected[all[0]] = true })
		r.lists()
		r.expect()
	})
}

func TestWhenLingerBeginsAfterAPoll(t *testing.T) {
	for name, tt := range map[string]struct {
		interval    time.Duration
		afterOutage bool
		want        time.Duration
	}{
		"at the previous poll":     {interval: 15 * time.Second, want: 30 * time.Second},
		"half of it remains":       {interval: time.Minute, want: 22500 * time.Millisecond},
		"at the end of the outage": {interval: 15 * time.Second, afterOutage: true, want: 45 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := startConnector(t)
				for range 2 {
					r.lists(a)
					if tt.afterOutage {
						r.listings <- listing{}
					}
					previous := time.Now()
					time.Sleep(tt.interval)
					r.listings <- listing{complete: true, previousPollAt: previous}
					time.Sleep(tt.want - time.Millisecond)
					r.expect("+" + a)
					time.Sleep(time.Millisecond)
					r.expect("-" + a)
				}
			})
		})
	}
}

// Both nsqds are unlisted while they hang, a in its call and b in its probe. Only b comes back.
func TestListingChangesDuringAnAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startConnector(t)
		release := r.hang(a, b)
		r.lists(a)
		r.lists(a, b)
		r.lists()
		r.listings <- listing{producers: []string{b}, complete: true}
		time.Sleep(time.Minute)
		release()
		time.Sleep(hangTime)
		r.expect("+"+a, "-"+a, "+"+b)
		r.expectAttempts(b, 1)
	})
}

// Connecting to an nsqd that was unlisted while it waited could recreate a deleted topic.
func TestListingChangesWhileAttemptsAreQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startConnector(t)
		const hung = "hung:4150"
		release := r.hang(hung, b, c)
		r.lists(hung)
		r.lists(hung, a, b, c)
		r.lists(hung, c)
		time.Sleep(time.Minute)
		r.lists(hung, b)
		release()
		time.Sleep(time.Minute)
		r.expect("+"+hung, "+"+b)
		r.expectAttempts(b, 1)
		if strings.Contains(r.output(), "disconnected") {
			t.Errorf("the log reports the end of a connection that never existed:\n%s", r.output())
		}
	})
}

func TestEachProducerHasItsOwnBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startConnector(t)
		r.set(func() { r.refuses[a], r.refuses[b] = true, true })
		r.lists(a, c) // a is retried after 0.25, 0.75, 1.75, 3.75, 7.75, 15.75 and 30.75 s.
		time.Sleep(16 * time.Second)
		r.lists(a, b, c)
		time.Sleep(firstRetry)
		r.expectAttempts(a, 7)
		r.expectAttempts(b, 2)
		time.Sleep(14500 * time.Millisecond)
		r.expectAttempts(a, 8)
		r.expectAttempts(b, 6)
		time.Sleep(time.Second)
		r.expectAttempts(b, 7)
		r.expectAttempts(c, 2) // once for each listing
	})
}

// An attempt also succeeds if go-nsq has reconnected by itself.
func TestSuccessEndsTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startConnector(t)
		for round, hasReconnected := range []bool{false, true, false} {
			r.set(func() { r.refuses[a], r.connected[a], r.attempts[a] = true, hasReconnected, 0 })
			r.lists(a)
			time.Sleep(4 * time.Second)
			r.expectAttempts(a, 5)
			r.set(func() { r.refuses[a] = false })
			time.Sleep(time.Minute)
			r.expectAttempts(a, 6)
			if n := strings.Count(r.output(), "cannot connect"); n != round+1 {
				t.Errorf("%d warnings after %d series of failures", n, round+1)
			}
		}
	})
}
