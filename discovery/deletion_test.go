package discovery

import (
	"testing"
	"testing/synctest"
	"time"
)

// goNSQReconnect is go-nsq's default LookupdPollInterval. That long after nsqd has closed a
// connection, go-nsq subscribes again unless it was told to disconnect, which recreates the topic.
const goNSQReconnect = 60 * time.Second

// deleteTopic unlists all producers and then closes their connections, in nsqadmin's order.
func deleteTopic(net *fakeNet, consumer *fakeConsumer) {
	net.lists()
	consumer.set(func() { clear(consumer.connected) })
}

func expectForgotten(t *testing.T, consumer *fakeConsumer) {
	t.Helper()
	consumer.expect() // A new connection would have recreated the topic.
	consumer.set(func() {
		if len(consumer.remembered) > 0 {
			t.Errorf("go-nsq would reconnect to %v", consumer.remembered)
		}
	})
}

func TestDeletedTopicStaysDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1")
		net.lists(a)
		consumer, _ := net.begin(t, nil)
		consumer.expect("+" + a)
		deleteTopic(net, consumer)
		time.Sleep(45 * time.Second)
		expectForgotten(t, consumer)
	})
}

func TestDeletedTopicStaysDeletedAcrossFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNet(t, "r1", "r2")
		net.lists(a)
		consumer, _ := net.begin(t, nil)
		consumer.expect("+" + a)
		deleteTopic(net, consumer)
		time.Sleep(40 * time.Second)
		net.set(net.followed(), func(r *fakeReplica) { r.down = true })
		time.Sleep(goNSQReconnect - 41*time.Second)
		expectForgotten(t, consumer)
	})
}

// The deletion is tried at every phase of the polling cycle, while the other nsqlookupds' last
// responses still list the producer.
func TestDeletedTopicStaysDeletedWhenPolling(t *testing.T) {
	for phase := range 17 {
		synctest.Test(t, func(t *testing.T) {
			net := newNet(t, "l1", "l2", "l3")
			for name := range net.replicas {
				net.set(name, func(r *fakeReplica) { r.stock = true })
			}
			net.lists(a)
			consumer, _ := net.begin(t, nil)
			consumer.expect("+" + a)
			time.Sleep(10*time.Minute + time.Duration(phase)*time.Second)
			deleteTopic(net, consumer)
			time.Sleep(goNSQReconnect - time.Second)
			expectForgotten(t, consumer)
		})
	}
}
