package discovery

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Hung servers delay neither startup nor failover, whether they are replicas or nsqlookupds.
func TestAddressesThatHang(t *testing.T) {
	for _, stock := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			net := newNet(t, "r1", "r2", "r3")
			net.lists(a)
			net.set("r1", func(r *fakeReplica) { r.hangs = true })
			net.set("r2", func(r *fakeReplica) { r.hangs = true })
			net.set("r3", func(r *fakeReplica) { r.stock = stock })
			consumer, _ := net.begin(t, nil)
			time.Sleep(500 * time.Millisecond)
			consumer.expect("+" + a)
		})
	}
}

// A new producer is connected within 3 s after the followed replica stops sending.
func TestFailoverFromHungStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2", "r3")
		net.lists(a)
		consumer, _ := net.begin(t, nil)
		time.Sleep(10 * time.Minute)
		consumer.expect("+" + a)
		if n := net.takeWatches(); n != 1 {
			t.Errorf("%d requests to a replica that sends heartbeats, want 1", n)
		}
		first := net.followed()
		net.set(first, func(r *fakeReplica) { r.mute, r.hangs = true, true })
		for name := range net.replicas {
			if name != first {
				net.set(name, func(r *fakeReplica) { r.producers = []string{a, b} })
			}
		}
		time.Sleep(3 * time.Second)
		consumer.expect("+" + b)
	})
}

// After an outage, a new producer is connected within 3 s of one replica returning, even if another
// one hangs.
func TestAfterAnOutage(t *testing.T) {
	for _, outage := range []time.Duration{time.Second, 20 * time.Second, 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			net := newNet(t, "r1", "r2", "r3")
			net.lists(a)
			consumer, _ := net.begin(t, nil)
			consumer.expect("+" + a)
			time.Sleep(time.Minute)
			for name := range net.replicas {
				net.set(name, func(r *fakeReplica) { r.down = true })
			}
			net.set("r1", func(r *fakeReplica) { r.hangs = true })
			time.Sleep(outage)
			net.set("r2", func(r *fakeReplica) { r.down, r.producers = false, []string{b} })
			time.Sleep(3 * time.Second)
			consumer.expect("+" + b)
		})
	}
}

// A replica without a leader may not list every producer, so its response must not cause a
// disconnect.
func TestStaleResponseKeepsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1")
		net.lists(a, b)
		consumer, _ := net.begin(t, nil)
		consumer.expect("+"+a, "+"+b)
		net.set("r1", func(r *fakeReplica) { r.down = true })
		// A replica that has never heard from a leader sends -1.
		for _, contact := range []string{"60000", "2001", "-1", "never"} {
			net.set("r1", func(r *fakeReplica) {
				r.down, r.stock, r.contact, r.producers = false, true, contact, []string{a}
			})
			time.Sleep(2 * time.Minute)
			consumer.expect()
		}
		net.set("r1", func(r *fakeReplica) { r.contact = "2000" })
		time.Sleep(2 * time.Minute)
		consumer.expect("-" + b)
	})
}

// A proxy's own response is no empty list, but a lookupd's counts even if a proxy has changed it.
func TestOnlyALookupdUnlistsProducers(t *testing.T) {
	const nsq = "X-NSQ-Content-Type: nsq; version=1.0"
	for response, unlists := range map[fixedResponse]bool{
		{200, `{"producers":[]}`, ""}:                        true,
		{200, `{"producers":null}`, ""}:                      true,
		{200, `{"status":"maintenance"}`, ""}:                false,
		{200, `{"unavailable":"producers"}`, ""}:             false,
		{200, `{"data":{"producers":[]}}`, ""}:               false,
		{200, `null`, ""}:                                    false,
		{404, `{"message":"TOPIC_NOT_FOUND"}`, ""}:           true,
		{404, `<html>`, nsq}:                                 true,
		{404, `<html>`, "X-Raftlookup-Cluster: c1"}:          true,
		{404, `<html>`, "X-Raftlookup-Overlay: true"}:        true,
		{404, `404 page not found`, ""}:                      false,
		{404, `{"message":"no route"}`, ""}:                  false,
		{404, `{"url":"/lookup?topic=TOPIC_NOT_FOUND"}`, ""}: false,
		{404, `{"message":"NOT_FOUND"}`, nsq}:                false,
	} {
		t.Run(fmt.Sprint(response), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNet(t, "r1")
				net.lists(a)
				consumer, _ := net.begin(t, nil)
				consumer.expect("+" + a)
				net.set("r1", func(r *fakeReplica) { r.down, r.fallback = true, response })
				time.Sleep(2 * time.Minute)
				if unlists {
					consumer.expect("-" + a)
				} else {
					consumer.expect()
				}
			})
		})
	}
}

// If a proxy has replaced both the body and the headers of a 404, /topics decides.
func TestTopicsConfirmAnIntercepted404(t *testing.T) {
	for topics, unlists := range map[fixedResponse]bool{
		{200, `{"topics":[]}`, ""}:                                 true,
		{200, `{"topics":["t"]}`, ""}:                              true,
		{200, `{"topics":["t#ephemeral"]}`, ""}:                    false,
		{200, `{"topics":[]}`, "X-Raftlookup-Last-Contact: 60000"}: false,
		{200, `{"topics":[{"name":"other"}]}`, ""}:                 false,
		{200, `{"topics":null}`, ""}:                               false,
		{200, `{"status":"maintenance"}`, ""}:                      false,
		{503, `{"topics":[]}`, ""}:                                 false,
		{}:                                                         false, // The request fails.
	} {
		t.Run(fmt.Sprint(topics), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNet(t, "r1")
				net.lists(a)
				consumer, _ := net.begin(t, nil)
				consumer.expect("+" + a)
				proxy := roundTripFunc(func(r *http.Request) (*http.Response, error) {
					switch {
					case r.URL.Path != "/topics":
						return fixedResponse{status: http.StatusNotFound, body: "Not found"}.RoundTrip(r)
					case topics.status == 0:
						return nil, errRefused
					}
					return topics.RoundTrip(r)
				})
				net.set("r1", func(r *fakeReplica) { r.down, r.fallback = true, proxy })
				time.Sleep(2 * time.Minute)
				if unlists {
					consumer.expect("-" + a)
				} else {
					consumer.expect()
				}
			})
		})
	}
}

func TestOnlyAReplicaUnlistsPublishers(t *testing.T) {
	for body, want := range map[string]string{
		`{"publishers":[]}`:            "",
		`{"producers":[]}`:             "a",
		`{"unavailable":"publishers"}`: "a",
		`null`:                         "a",
	} {
		synctest.Test(t, func(t *testing.T) {
			list, err := NewPublishers(Config{
				Addresses: []string{"r1:4161"},
				Client:    &http.Client{Transport: fixedResponse{status: http.StatusOK, body: body}},
			})
			if err != nil {
				t.Fatal(err)
			}
			list.take([]nsqd{{Host: "a", Port: 4150}}, "")
			go list.Run(t.Context())
			synctest.Wait()
			if got := sorted(list); got != want {
				t.Errorf("after %s, the list is %q, want %q", body, got, want)
			}
		})
	}
}

// Beside a stream, a poll can only add producers, so the kind of 404 does not matter.
func TestPollsBesideAStreamDoNotFetchTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.set("r2", func(r *fakeReplica) { r.status = http.StatusNotFound })
		log, output := logged()
		net.begin(t, func(cfg *Config) { cfg.Logger = log })
		time.Sleep(time.Second)
		net.takeRequests()
		before := output()
		time.Sleep(time.Minute)
		if got := slices.Compact(net.takeRequests()); !slices.Equal(got, []string{"r2:4161/lookup"}) {
			t.Errorf("the requests are %v", got)
		}
		if output() != before {
			t.Errorf("the log is:\n%s", output())
		}
	})
}

// The first poll after a lost stream can take 10 s to fail, and that time does not count either.
func TestLingerPausesWhenAStreamIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1")
		net.lists(a, b)
		consumer, _ := net.begin(t, nil)
		consumer.expect("+"+a, "+"+b)
		net.lists(a)
		for range 2 {
			time.Sleep(22 * time.Second)
			net.set("r1", func(r *fakeReplica) { r.down, r.hangs = true, true })
			time.Sleep(time.Second)
			net.set("r1", func(r *fakeReplica) { r.down = false })
			time.Sleep(6 * time.Second)
			net.set("r1", func(r *fakeReplica) { r.hangs = false })
			for net.followed() == "" {
				time.Sleep(100 * time.Millisecond)
			}
		}
		consumer.expect()
		time.Sleep(time.Second)
		consumer.expect("-" + b)
	})
}

// r1 may still list b. What it said before its stream opened is no evidence.
func TestLingerWaitsForEveryServerAfterALostStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.set("r1", func(r *fakeReplica) { r.stock = true })
		net.set("r2", func(r *fakeReplica) { r.stock = true })
		consumer, _ := net.begin(t, nil)
		net.set("r1", func(r *fakeReplica) { r.stock = false })
		time.Sleep(time.Second)
		net.lists(a, b)
		net.lists(a)
		time.Sleep(44 * time.Second)
		net.set("r1", func(r *fakeReplica) { r.down, r.hangs = true, true })
		time.Sleep(time.Minute)
		consumer.expect("+"+a, "+"+b)
	})
}

// Both streams open while the source waits for the connector to take r3's failed poll.
func TestOnlyTheFirstStreamStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2", "r3")
		net.set("r1", func(r *fakeReplica) { r.delay = 2 * time.Second })
		net.set("r2", func(r *fakeReplica) { r.delay = 2 * time.Second })
		net.set("r3", func(r *fakeReplica) { r.delay, r.down = 500*time.Millisecond, true })
		d, err := New(Config{Topic: "t#ephemeral", Addresses: threeNames, Client: &http.Client{Transport: net}})
		if err != nil {
			t.Fatal(err)
		}
		listings := make(chan listing)
		go newSource(d, listings).run(t.Context())
		time.Sleep(3 * time.Second)
		go newConnector(d, newFakeConsumer(t)).run(t.Context(), listings)
		time.Sleep(time.Second)
		if net.followed() == "" { // It also checks that there is only one stream.
			t.Error("no replica is followed")
		}
	})
}
