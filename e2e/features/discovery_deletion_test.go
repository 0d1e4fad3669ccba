package features

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/nsqio/go-nsq"

	"github.com/raftlookupd/raftlookupd/discovery"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestDiscoveryAfterDeletion deletes one topic and tombstones another in nsqadmin while go-nsq
// consumers are subscribed. Neither topic may come back when go-nsq's reconnect timer fires. With
// E2E_LONG=1 all intervals are the defaults; otherwise they are scaled down.
func TestDiscoveryAfterDeletion(t *testing.T) {
	t.Parallel()
	config := harness.QuietConfig()
	var linger, pollInterval time.Duration
	if os.Getenv("E2E_LONG") == "" {
		config.LookupdPollInterval = 6 * time.Second
		linger, pollInterval = 2*time.Second, time.Second
	}
	l := harness.StartRaftlookupd(t)
	n := harness.StartNsqd(t, l)
	admin := harness.StartNsqadmin(t, l)
	for _, topic := range []string{"deleted", "tombstoned"} {
		consumer, err := nsq.NewConsumer(topic, "c", config)
		if err != nil {
			t.Fatal(err)
		}
		consumer.AddHandler(nsq.HandlerFunc(func(*nsq.Message) error { return nil }))
		t.Cleanup(consumer.Stop)
		d, err := discovery.New(discovery.Config{
			Addresses:        []string{l.HTTP},
			Topic:            topic,
			AlreadyConnected: nsq.ErrAlreadyConnected,
			Linger:           linger,
			PollInterval:     pollInterval,
		})
		if err != nil {
			t.Fatal(err)
		}
		go func(ctx context.Context) { _ = d.Run(ctx, consumer) }(t.Context())
		if err := n.Publish(topic, "hello"); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, harness.Timeout, func() error { return l.HasChannel(topic, "c") })
	}

	err := errors.Join(
		admin.Do("DELETE", "/api/topics/deleted", "", &harness.AdminResponse{}),
		admin.Do("DELETE", "/api/nodes/"+n.NodeName(), `{"topic":"tombstoned"}`, &harness.AdminResponse{}),
	)
	if err != nil {
		t.Fatal(err)
	}
	harness.Throughout(t, config.LookupdPollInterval+2*time.Second, func() error {
		return errors.Join(n.HasNoTopic("deleted"), n.HasNoTopic("tombstoned"))
	})
}
