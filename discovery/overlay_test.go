package discovery

import (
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
		time.Sleep(45 * time.Second)
		consumer.expect("-" + b)
	})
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
