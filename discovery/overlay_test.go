package discovery

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// nextPoll is the longest time between two polls with the default PollInterval.
const nextPoll = 16500 * time.Millisecond

func TestProducerKnownOnlyToAnOverlay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.lists(a)
		net.set("r2", func(r *fakeReplica) { r.overlay = true })
		consumer, _ := net.begin(t, nil)
		time.Sleep(time.Minute)
		consumer.expect("+" + a)
		net.set("r2", func(r *fakeReplica) { r.producers = []string{a, b} })
		time.Sleep(nextPoll)
		consumer.expect("+" + b)
		net.takeRequests()
		time.Sleep(time.Hour)
		consumer.expect()
		if n := len(net.takeRequests()); n > 270 {
			t.Errorf("%d requests in an hour, want one every 15 s", n)
		}
		net.set("r2", func(r *fakeReplica) { r.producers = []string{a} })
		before := consumer.attemptsAt(b)
		net.set("r1", func(r *fakeReplica) { r.producers = []string{a, c} })
		if consumer.expect("+" + c); consumer.attemptsAt(b) != before {
			t.Error("an event has made the consumer act on an outdated overlay, which could recreate a topic")
		}
		time.Sleep(45 * time.Second)
		consumer.expect("-" + b)

		// The overlay ends altogether, because the replica has caught up.
		net.set("r2", func(r *fakeReplica) { r.producers = []string{b} })
		time.Sleep(nextPoll)
		consumer.expect("+" + b)
		net.set("r2", func(r *fakeReplica) { r.overlay, r.producers = false, []string{a} })
		time.Sleep(45 * time.Second)
		consumer.expect("-" + b)
	})
}

// The event about a deletion may be on its way, and connecting to an nsqd would recreate the topic.
func TestOverlayDoesNotRepeatTheStreamsProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.set("r1", func(r *fakeReplica) { r.producers = []string{a} })
		net.set("r2", func(r *fakeReplica) { r.overlay, r.producers = true, []string{b} })
		consumer, _ := net.begin(t, nil)
		time.Sleep(time.Minute)
		consumer.expect("+"+a, "+"+b)
		before := consumer.attemptsAt(a)
		time.Sleep(time.Minute)
		consumer.expect()
		if n := consumer.attemptsAt(a) - before; n > 6 {
			t.Errorf("%d attempts in a minute, want one every 10 s and none after a poll", n)
		}
	})
}

// A replica that lags may list a producer of a topic that the stream has seen deleted.
func TestPollOfTheSameClusterAddsNothing(t *testing.T) {
	for _, cluster := range []string{"own", ""} {
		synctest.Test(t, func(t *testing.T) {
			net := newNet(t, "r1", "r2")
			net.set("r1", func(r *fakeReplica) { r.cluster, r.producers = "own", []string{a} })
			net.set("r2", func(r *fakeReplica) { r.cluster, r.stock = cluster, true })
			consumer, _ := net.begin(t, nil)
			net.set("r2", func(r *fakeReplica) { r.producers = []string{a, b} })
			time.Sleep(time.Minute)
			consumer.expect("+" + a)
			if n := consumer.attemptsAt(a); n > 7 {
				t.Errorf("%d attempts in a minute, want one every 10 s", n)
			}
		})
	}
}

// A replica's IP address may pass to a replica of another cluster just as the stream connects.
func TestStreamFromAnotherClusterHidesNoProducer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.set("r1", func(r *fakeReplica) { r.cluster = "other" })
		net.set("r2", func(r *fakeReplica) { r.cluster, r.down, r.producers = "own", true, []string{a} })
		consumer, _ := net.begin(t, nil)
		time.Sleep(time.Minute)
		net.set("r2", func(r *fakeReplica) { r.down = false })
		time.Sleep(time.Hour)
		consumer.expect("+" + a)
	})
}

// The other cluster lacks the topic, which does not mean that it was deleted.
func TestFailoverToAnotherClusterHidesNoProducer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2", "r3")
		net.set("r1", func(r *fakeReplica) { r.cluster, r.producers = "own", []string{a} })
		net.set("r2", func(r *fakeReplica) { r.cluster, r.down = "other", true })
		net.set("r3", func(r *fakeReplica) { r.overlay, r.producers = true, []string{a} })
		consumer, _ := net.begin(t, nil)
		time.Sleep(3 * time.Second)
		consumer.expect("+" + a)
		net.set("r1", func(r *fakeReplica) { r.down = true })
		net.set("r1", func(r *fakeReplica) { r.down, r.cluster = false, "" }) // An old release names no cluster.
		time.Sleep(3 * time.Second)
		net.set("r2", func(r *fakeReplica) { r.down = false })
		net.set("r1", func(r *fakeReplica) { r.down = true })
		time.Sleep(time.Hour)
		consumer.expect()
	})
}

// The polls of the consumer's cluster added nothing to its stream, so they must be repeated after the failover.
func TestFailoverToAnotherClusterPollsAtOnce(t *testing.T) {
	for range 20 { // The servers are shuffled, and the failover may poll r3 before it reaches r2.
		synctest.Test(t, func(t *testing.T) {
			net := newNet(t, "r1", "r2", "r3")
			net.set("r1", func(r *fakeReplica) { r.cluster = "own" })
			net.set("r2", func(r *fakeReplica) { r.cluster, r.down = "other", true })
			net.set("r3", func(r *fakeReplica) { r.cluster, r.stock = "own", true })
			consumer, _ := net.begin(t, nil)
			time.Sleep(3 * time.Second)
			net.set("r2", func(r *fakeReplica) { r.down = false })
			net.set("r3", func(r *fakeReplica) { r.producers = []string{a} })
			net.set("r1", func(r *fakeReplica) { r.down = true })
			time.Sleep(3 * time.Second)
			consumer.expect("+" + a)
		})
	}
}

// A replica that missed the deletion lists the producer for the grace period.
func TestOverlayDoesNotRecreateDeletedTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.lists(a)
		net.set("r2", func(r *fakeReplica) { r.overlay = true })
		consumer, _ := net.begin(t, nil)
		time.Sleep(time.Minute)
		consumer.expect("+" + a)
		net.set("r1", func(r *fakeReplica) { r.producers = nil })
		consumer.set(func() { clear(consumer.connected) })
		time.Sleep(goNSQReconnect - time.Second)
		expectForgotten(t, consumer)
		// A listing that lasts is first-hand, so the nsqd has the topic again.
		time.Sleep(deletionMemory)
		consumer.expect("+" + a)
	})
}

func TestDeletedTopicStaysDeletedWithoutQuorum(t *testing.T) {
	for _, othersDown := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			net := newNet(t, "r1", "r2", "r3")
			net.lists(a)
			for name := range net.replicas {
				net.set(name, func(r *fakeReplica) { r.overlay, r.down = true, othersDown && name != "r1" })
			}
			consumer, _ := net.begin(t, nil)
			time.Sleep(time.Minute)
			consumer.expect("+" + a)
			deleteTopic(net, consumer)
			time.Sleep(goNSQReconnect - time.Second)
			expectForgotten(t, consumer)
		})
	}
}

// The only replica that is left was cut off before the nsqd started, and the nsqd does not connect to it.
func TestPartialViewUnlistsNoProducer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.set("r1", func(r *fakeReplica) { r.producers = []string{a} })
		net.set("r2", func(r *fakeReplica) { r.overlay, r.producers = true, []string{b} })
		consumer, _ := net.begin(t, func(cfg *Config) {
			cfg.Client.Transport = roundTripFunc(func(r *http.Request) (*http.Response, error) {
				resp, err := net.RoundTrip(r)
				if err == nil && isOverlay(resp.Header) {
					resp.Header.Set("X-Raftlookup-View", "partial")
				}
				return resp, err
			})
		})
		time.Sleep(time.Minute)
		consumer.expect("+"+a, "+"+b)
		net.set("r1", func(r *fakeReplica) { r.down = true })
		time.Sleep(time.Hour)
		consumer.expect()
	})
}

// After the topic is recreated, its producers are ordinary ones again. Each deletion has its own
// producers and its own time.
func TestOverlayAfterTheTopicIsRecreated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.set("r2", func(r *fakeReplica) { r.overlay = true })
		net.set("r1", func(r *fakeReplica) { r.producers = []string{a} })
		consumer, _ := net.begin(t, nil)
		net.lists()
		time.Sleep(time.Minute)
		consumer.expect("+"+a, "-"+a)

		// b loses its connection to r1, which is no deletion.
		net.lists(b)
		net.set("r1", func(r *fakeReplica) { r.producers = []string{} })
		time.Sleep(time.Minute)
		consumer.expect("+" + b)

		// r2 misses the second deletion. The stream repeats that the topic is gone.
		net.set("r1", func(r *fakeReplica) { r.producers = []string{c} })
		net.set("r2", func(r *fakeReplica) { r.producers = []string{a, b, c} })
		net.set("r1", func(r *fakeReplica) { r.producers = nil })
		time.Sleep(deletionMemory - time.Second)
		consumer.expect("+"+a, "+"+c, "-"+c)
	})
}

// The overlay of r3 stays, although it is not polled again within Linger.
func TestOverlayEndsWhenItsReplicaIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2", "r3")
		net.lists(a)
		net.set("r2", func(r *fakeReplica) { r.overlay, r.producers = true, []string{a, b} })
		net.set("r3", func(r *fakeReplica) { r.overlay, r.producers = true, []string{a, c} })
		consumer, _ := net.begin(t, func(cfg *Config) { cfg.PollInterval = 2 * time.Minute })
		time.Sleep(nextPoll)
		consumer.expect("+"+a, "+"+b, "+"+c)
		net.set("r1", func(r *fakeReplica) { r.down = true })
		net.set("r2", func(r *fakeReplica) { r.overlay, r.producers = false, []string{a} })
		time.Sleep(50 * time.Second)
		consumer.expect("-" + b)
	})
}

// Behind a load balancer, the stream and the polls can reach different replicas.
func TestOverlayBehindASoleAddressOutlivesAStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.lists(a)
		net.set("r2", func(r *fakeReplica) { r.overlay, r.producers = true, []string{a, b} })
		balancer := roundTripFunc(func(r *http.Request) (*http.Response, error) {
			r = r.Clone(r.Context())
			r.URL.Host = map[string]string{"/watch": "r1", "/lookup": "r2"}[r.URL.Path]
			return net.RoundTrip(r)
		})
		consumer, _ := net.begin(t, func(cfg *Config) {
			cfg.Addresses = []string{"balancer:4161"}
			cfg.Client = &http.Client{Transport: balancer}
			cfg.PollInterval = 2 * time.Minute
		})
		consumer.expect("+"+a, "+"+b)
		net.set("r1", func(r *fakeReplica) { r.down = true })
		net.set("r1", func(r *fakeReplica) { r.down = false })
		time.Sleep(time.Minute)
		consumer.expect()
	})
}
