package discovery

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	a = "a:4150"
	b = "b:4150"
	c = "c:4150"
)

// These tests run in virtual time, so an event that a test expects without sleeping must happen
// with no delay at all.

func TestConnectsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2", "r3")
		net.lists(a, b)
		consumer, stop := net.begin(t, nil)
		consumer.expect("+"+a, "+"+b)
		net.lists(a, b, c)
		consumer.expect("+" + c)
		if n := net.takeWatches(); n != 1 {
			t.Errorf("%d requests for /watch, want 1", n)
		}
		if err := stop(); !errors.Is(err, context.Canceled) {
			t.Errorf("Run returns %v", err)
		}
		consumer.expect() // It stays connected.
	})
}

// A consumer with a low MaxInFlight reads from the nsqd that it reaches first, so each must get that chance.
func TestConnectsInRandomOrder(t *testing.T) {
	first := make(map[string]bool)
	for range 100 {
		connector := newConnector(nil, nil)
		connector.update(listing{producers: []string{a, b, c}}, time.Now())
		first[connector.queue[0].address] = true
	}
	if len(first) != 3 {
		t.Errorf("100 consumers began with only %v", first)
	}
}

// Consumers that start together must not all follow one replica, or poll at the same time.
func TestConsumersSpreadTheirRequests(t *testing.T) {
	firstAsked := make(map[string]bool)
	for range 100 {
		d, err := New(Config{Topic: "t", Addresses: threeNames})
		if err != nil {
			t.Fatal(err)
		}
		firstAsked[newSource(d, nil).order[0].base] = true
	}
	if len(firstAsked) != 3 {
		t.Errorf("100 consumers began with only %v", firstAsked)
	}
	for _, stock := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			net := newNet(t, "r1")
			net.set("r1", func(r *fakeReplica) { r.stock = stock })
			var lastPoll atomic.Int64
			net.begin(t, func(cfg *Config) {
				cfg.Client.Transport = roundTripFunc(func(r *http.Request) (*http.Response, error) {
					lastPoll.Store(time.Now().UnixNano())
					return net.RoundTrip(r)
				})
			})
			time.Sleep(time.Minute)
			if time.Duration(lastPoll.Load())%firstDelay == 0 {
				t.Errorf("nsqlookupd: %t; the polls have no jitter", stock)
			}
		})
	}
}

// While every slot is taken, listings keep arriving.
func TestQueueHoldsEachProducerOnce(t *testing.T) {
	connector := newConnector(nil, nil)
	for range 2 {
		connector.update(listing{producers: []string{a, a}}, time.Now())
	}
	if len(connector.queue) != 1 {
		t.Errorf("the queue is %v", connector.queue)
	}
}

func TestTopicCreatedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1")
		consumer, _ := net.begin(t, nil)
		consumer.expect()
		net.lists(a)
		consumer.expect("+" + a)
	})
}

func TestDisconnectsAfterLinger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.lists(a, b)
		consumer, _ := net.begin(t, nil)
		consumer.expect("+"+a, "+"+b)
		net.lists(a)
		time.Sleep(44 * time.Second)
		net.lists(a, b) // It was unlisted only briefly.
		time.Sleep(50 * time.Second)
		consumer.expect()
		net.lists() // The topic is deleted.
		time.Sleep(44 * time.Second)
		consumer.expect()
		time.Sleep(time.Second)
		consumer.expect("-"+a, "-"+b)
		net.lists(b)
		consumer.expect("+" + b)
	})
}

// A producer that the next replica does not list gets the whole Linger to register again.
func TestFailoverKeepsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2", "r3")
		net.lists(a, b)
		consumer, _ := net.begin(t, nil)
		first := net.followed()
		for name := range net.replicas {
			if name != first {
				net.set(name, func(r *fakeReplica) { r.producers = []string{a} })
			}
		}
		time.Sleep(55 * time.Second)
		net.set(first, func(r *fakeReplica) { r.down = true })
		time.Sleep(time.Second)
		second := net.followed()
		if second == "" || second == first {
			t.Fatalf("%s is lost, %q is followed", first, second)
		}
		consumer.expect("+"+a, "+"+b)
		time.Sleep(43 * time.Second)
		consumer.expect()
		time.Sleep(2 * time.Second)
		consumer.expect("-" + b)
		net.lists(a, c) // This shows that the second replica is being followed.
		consumer.expect("+" + c)
	})
}

func TestAllReplicasAreLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2", "r3")
		net.lists(a, b)
		consumer, _ := net.begin(t, nil)
		consumer.expect("+"+a, "+"+b)
		net.lists(a)
		for name := range net.replicas {
			net.set(name, func(r *fakeReplica) { r.down = true })
		}
		net.takeRequests()
		time.Sleep(10 * time.Minute)
		consumer.expect()
		if n := len(net.takeRequests()); n < 3*2*285 || n > 3*2*320 { // six requests per round of about 2 s
			t.Errorf("%d requests in ten minutes", n)
		}
		net.set("r2", func(r *fakeReplica) { r.down = false })
		net.lists(c)
		time.Sleep(20 * time.Second)
		consumer.expect("+" + c)
		if got := net.followed(); got != "r2" {
			t.Errorf("%q is followed", got)
		}
	})
}

// Replicas that close each stream immediately are retried with backoff, and their producer lists
// are still used.
func TestShortLivedStreamsBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.lists(a)
		for name := range net.replicas {
			net.set(name, func(r *fakeReplica) { r.hasty = true })
		}
		consumer, _ := net.begin(t, nil)
		consumer.expect("+" + a)
		net.lists(a, b)
		time.Sleep(time.Second)
		consumer.expect("+" + b)
		net.takeRequests()
		time.Sleep(10 * time.Minute)
		if n := len(net.takeRequests()); n < 2*265 || n > 2*(320+45) { // two streams per 2 s, two polls per 15 s
			t.Errorf("%d requests in ten minutes", n)
		}
	})
}

func TestLastingStreamEndsTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.set("r2", func(r *fakeReplica) { r.down = true })
		net.begin(t, nil)
		// A failed replica is retried after 250 ms, and after 2 s once it has failed often.
		const s, ms = time.Second, time.Millisecond
		for _, round := range []struct {
			outage   time.Duration
			returns  string
			recovery time.Duration
		}{
			{10 * s, "r1", 2200 * ms},
			{0, "r1", reconnectSpread},
			{10 * s, "r1", 2200 * ms},
			{100 * ms, "r1", 225 * ms},
			{10 * s, "r1", 2200 * ms},
			{100 * ms, "r2", 225 * ms},
		} {
			time.Sleep(minStreamLife)
			net.set("r1", func(r *fakeReplica) { r.down = true })
			time.Sleep(round.outage)
			net.set(round.returns, func(r *fakeReplica) { r.down = false })
			time.Sleep(round.recovery)
			if net.followed() == "" {
				t.Fatalf("%s is not followed %v after an outage of %v", round.returns, round.recovery, round.outage)
			}
		}
	})
}

// Each event is logged once, and so is each series of errors.
func TestLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, output := logged()
		net := newNet(t, "r1")
		_, stop := net.begin(t, func(cfg *Config) { cfg.Logger = log })
		for range 2 {
			net.lists(a)
			time.Sleep(4 * refreshInterval)
			net.set("r1", func(r *fakeReplica) { r.mute, r.status = true, http.StatusBadGateway })
			time.Sleep(time.Minute)
			net.set("r1", func(r *fakeReplica) { r.mute, r.status, r.producers = false, 0, nil })
			time.Sleep(time.Minute)
		}
		_ = stop()
		for text, want := range map[string]int{
			`INFO msg="following a replica" topic=t#ephemeral replica=http://r1:4161`: 3,
			`INFO msg="connected to nsqd"`:                                            2,
			`WARN msg="lost the connection to a replica`:                              2,
			`error="stream timed out"`:                                                2,
			`WARN msg="cannot look up producers"`:                                     2,
			`error="server returned Bad Gateway: \"sorry\"`:                           2,
			`INFO msg="disconnected from nsqd`:                                        2,
			"\n":                                                                      11,
		} {
			if n := strings.Count(output(), text); n != want {
				t.Errorf("%q appears %d times, want %d:\n%s", text, n, want, output())
			}
		}
	})
}

func TestRejectedReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.lists(a)
		net.set("r1", func(r *fakeReplica) { r.status = 503 })
		consumer, _ := net.begin(t, func(cfg *Config) { cfg.Token = "secret" })
		consumer.expect("+" + a)
		if got := net.followed(); got != "r2" {
			t.Errorf("%q is followed", got)
		}
		if got := net.header.Get("Authorization"); got != "Bearer secret" {
			t.Errorf("authorization %q", got)
		}
	})
}

// With nsqlookupds, a producer is connected at the next poll if any of them lists it, and is
// missing only if none does.
func TestStockLookupds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "l1", "l2")
		for name, producers := range map[string][]string{"l1": {a}, "l2": {a, b}} {
			net.set(name, func(r *fakeReplica) { r.stock, r.producers = true, producers })
		}
		consumer, _ := net.begin(t, nil)
		consumer.expect("+"+a, "+"+b)
		if got, want := net.takeRequests(),
			[]string{"l1:4161/lookup", "l1:4161/watch", "l2:4161/lookup", "l2:4161/watch"}; !slices.Equal(got, want) {
			t.Errorf("requests %v", got)
		}
		if net.header.Get("Accept") != "application/vnd.nsq; version=1.0" || net.header["Authorization"] != nil {
			t.Errorf("a poll without a token has the headers %v", net.header)
		}
		net.set("l1", func(r *fakeReplica) { r.producers = []string{a, c} })
		net.set("l2", func(r *fakeReplica) { r.producers = nil })
		time.Sleep(17 * time.Second)
		consumer.expect("+" + c)
		net.set("l2", func(r *fakeReplica) { r.status = 500 }) // l2 might still list b.
		time.Sleep(10 * time.Minute)
		consumer.expect()
		net.set("l2", func(r *fakeReplica) { r.status = 0 })
		time.Sleep(10 * time.Second) // at most 34 s of Linger had elapsed before the errors
		consumer.expect()
		time.Sleep(55 * time.Second)
		consumer.expect("-" + b)
		net.takeRequests()
		time.Sleep(time.Hour)
		if n := len(net.takeRequests()); n < 4*200 || n > 4*280 { // four requests per round of 15 s, with 10% jitter
			t.Errorf("%d requests in an hour", n)
		}
		net.set("l1", func(r *fakeReplica) { r.stock = false }) // A replica replaces the nsqlookupd.
		time.Sleep(17 * time.Second)
		if got := net.followed(); got != "l1" {
			t.Errorf("%q is followed", got)
		}
	})
}

// A server's last response counts until its next one, even if that takes longer than Linger.
func TestRarePollsKeepConnections(t *testing.T) {
	for _, hasStream := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			net := newNet(t, "r1", "r2", "r3")
			net.set("r1", func(r *fakeReplica) { r.stock = !hasStream })
			for name, producer := range map[string]string{"r2": a, "r3": b} {
				net.set(name, func(r *fakeReplica) {
					r.stock, r.overlay, r.producers = true, hasStream, []string{producer}
				})
			}
			consumer, _ := net.begin(t, func(cfg *Config) { cfg.PollInterval = 3 * time.Minute })
			time.Sleep(15 * time.Minute)
			consumer.expect("+"+a, "+"+b)
		})
	}
}

func TestLostConnectionIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1")
		net.lists(a)
		consumer, _ := net.begin(t, nil)
		consumer.expect("+" + a)
		for range 2 {
			consumer.set(func() { delete(consumer.connected, a) })
			time.Sleep(10 * time.Second)
			consumer.expect("+" + a)
		}
	})
}

func TestFailedConnectionsAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, text := logged()
		net := newNet(t, "r1")
		net.lists(a, b)
		consumer, _ := net.begin(t, func(cfg *Config) { cfg.Logger = log })
		consumer.expect("+"+a, "+"+b)
		consumer.set(func() { consumer.refuses[c] = true })
		net.lists(a, b, c)
		time.Sleep(4 * time.Second) // after 0.25, 0.75, 1.75 and 3.75 s
		if n := consumer.attemptsAt(c); n != 5 {
			t.Errorf("%d attempts", n)
		}
		time.Sleep(time.Hour)
		if n := consumer.attemptsAt(c); n < 180 || n > 300 {
			t.Errorf("%d attempts in an hour", n)
		}
		if n := strings.Count(text(), "cannot connect"); n != 1 {
			t.Errorf("%d lines in the log", n)
		}
		net.lists(a, b) // c is not retried while it is unlisted.
		before := consumer.attemptsAt(c)
		time.Sleep(30 * time.Second)
		if n := consumer.attemptsAt(c) - before; n != 0 {
			t.Errorf("%d connection attempts to an unlisted nsqd, want 0", n)
		}
		net.lists(a, b, c) // c is retried immediately, despite its earlier failures.
		net.lists(a, b)
		consumer.set(func() { delete(consumer.refuses, c) })
		net.lists(a, b, c)
		consumer.expect("+" + c)
	})
}

// A hung nsqd does not delay the others. It is neither connected twice nor disconnected while
// ConnectToNSQD is running.
func TestConnectionsThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1")
		net.lists(a)
		hang := make(chan struct{})
		consumer, stop := net.begin(t, nil)
		consumer.set(func() { consumer.hangs[b] = hang })
		net.lists(a, b)
		time.Sleep(time.Minute)
		net.lists(a, c)
		time.Sleep(hangTime)
		consumer.expect("+"+a, "+"+c)
		time.Sleep(5 * time.Minute)
		consumer.expect()
		ended := make(chan error, 1)
		go func() { ended <- stop() }()
		synctest.Wait()
		select {
		case err := <-ended:
			t.Errorf("Run returned %v before the consumer was connected", err)
		default:
		}
		close(hang)
		<-ended
		consumer.expect("+" + b)
	})
}

// Existing connections are unaffected if Config.AlreadyConnected is not set.
func TestWithoutAlreadyConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, text := logged()
		net := newNet(t, "r1")
		net.lists(a)
		consumer, _ := net.begin(t, func(cfg *Config) { cfg.AlreadyConnected, cfg.Logger = nil, log })
		time.Sleep(time.Hour)
		consumer.expect("+" + a)
		if n := strings.Count(text(), "level=WARN"); n != 1 {
			t.Errorf("%d warnings: %s", n, text())
		}
		if n := consumer.attemptsAt(a); n > 2*360 {
			t.Errorf("%d attempts in an hour", n)
		}
	})
}

func TestConfig(t *testing.T) {
	for _, test := range []struct {
		cfg  Config
		want []string
	}{
		{Config{
			Topic:     "t",
			Addresses: []string{"r1:4161", "http://r1:4161/", "https://r2/lookupd/", "[::1]:4161"},
		}, nil},
		{Config{}, []string{"no address", "no topic"}},
		{Config{Silence: -1}, []string{"negative"}},
		{Config{PollInterval: -1}, []string{"negative"}},
		{Config{Addresses: []string{"http://r1/#x"}}, []string{"is invalid"}},
		{Config{TLS: Files{Cert: "/none", Key: "/none"}}, []string{"read the certificate"}},
		{Config{Topic: "t", Addresses: []string{"", "ftp://r1", "http://r1/?x=y", "http://r1:x"}, Linger: -1},
			[]string{`"http://" is invalid`, `"ftp://r1" is invalid`, `"http://r1/?…" is invalid`,
				"invalid port", "negative"}},
		{Config{
			Topic:     "t",
			Addresses: []string{"r1"},
			Client:    &http.Client{Timeout: time.Minute},
		}, []string{"would cut off streams"}},
		{Config{
			Topic:     "t",
			Addresses: []string{"r1"},
			Client:    &http.Client{},
			TLS:       Files{CA: "/none"},
		}, []string{"cannot both be set", "/none"}},
		{Config{Topic: "t", Addresses: []string{"r1"}, TLS: Files{Cert: "cert.pem"}}, []string{"set together"}},
	} {
		d, err := New(test.cfg)
		if len(test.want) == 0 {
			want := []endpoint{{base: "http://r1:4161"}, {base: "https://r2/lookupd"}, {base: "http://[::1]:4161"}}
			if err != nil || !slices.Equal(d.endpoints, want) {
				t.Errorf("%v, %v", d, err)
			}
			continue
		}
		for _, want := range test.want {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v does not contain %q", err, want)
			}
		}
	}
}

func TestDefaultPort(t *testing.T) {
	for address, want := range map[string]string{
		"lookup1":         "http://lookup1:4161",
		"lookup1/prefix/": "http://lookup1:4161/prefix",
		"lookup1:80":      "http://lookup1:80",
		"192.0.2.1":       "http://192.0.2.1:4161",
		"[::1]":           "http://[::1]:4161",
		"fd00::1":         "http://[fd00::1]:4161",
		"http://lookup1":  "http://lookup1",
		"https://lookup1": "https://lookup1",
	} {
		if got, err := parseAddress(address, false); cmp.Or(got.candidates.preferred, got.base) != want || err != nil {
			t.Errorf("%q became %+v, %v; want %q first", address, got, err, want)
		}
	}
	got, _ := parseAddress("lookup1", true)
	if got.candidates.preferred != "https://lookup1:4161" || got.candidates.fallback != "https://lookup1" {
		t.Errorf("with TLS: %+v", got)
	}
}
