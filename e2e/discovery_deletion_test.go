package e2e

import (
	"context"
	"errors"
	"io"
	"log"
	"os"
	"testing"
	"time"

	"github.com/nsqio/go-nsq"

	"github.com/raftlookupd/raftlookupd/discovery"
)

// TestDiscoveryAfterDeletion deletes one topic and tombstones another in nsqadmin while go-nsq
// consumers are subscribed. Neither topic may come back when go-nsq's reconnect timer fires. With
// E2E_LONG=1 all intervals are the defaults; otherwise they are scaled down.
func TestDiscoveryAfterDeletion(t *testing.T) {
	t.Parallel()
	config := nsq.NewConfig()
	var linger time.Duration
	if os.Getenv("E2E_LONG") == "" {
		config.LookupdPollInterval = 6 * time.Second
		linger = 2 * time.Second
	}
	l := startRaftlookupd(t)
	n := startNsqd(t, l)
	admin := startNsqadmin(t, l)
	for _, topic := range []string{"deleted", "tombstoned"} {
		consumer, err := nsq.NewConsumer(topic, "c", config)
		if err != nil {
			t.Fatal(err)
		}
		consumer.SetLogger(log.New(io.Discard, "", 0), nsq.LogLevelError)
		consumer.AddHandler(nsq.HandlerFunc(func(*nsq.Message) error { return nil }))
		t.Cleanup(consumer.Stop)
		d, err := discovery.New(discovery.Config{
			Addresses:        []string{l.http},
			Topic:            topic,
			AlreadyConnected: nsq.ErrAlreadyConnected,
			Linger:           linger,
		})
		if err != nil {
			t.Fatal(err)
		}
		go func(ctx context.Context) { _ = d.Run(ctx, consumer) }(t.Context())
		if err := n.publish(topic, "hello"); err != nil {
			t.Fatal(err)
		}
		eventually(t, patience, func() error { return l.hasChannel(topic, "c") })
	}

	err := errors.Join(
		admin.do("DELETE", "/api/topics/deleted", "", &adminAnswer{}),
		admin.do("DELETE", "/api/nodes/"+n.node(), `{"topic":"tombstoned"}`, &adminAnswer{}),
	)
	if err != nil {
		t.Fatal(err)
	}
	throughout(t, config.LookupdPollInterval+2*time.Second, func() error {
		return errors.Join(n.hasNoTopic("deleted"), n.hasNoTopic("tombstoned"))
	})
}
