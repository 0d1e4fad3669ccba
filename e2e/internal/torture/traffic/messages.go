package traffic

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const (
	publishEvery = 200 * time.Millisecond
	// deliveryWait is longer than a consumer needs to rediscover an nsqd.
	deliveryWait = 60 * time.Second
)

// Publish sends unique messages to a real nsqd until the traffic stops. Each message must reach
// every consumer.
func (t *Traffic) Publish(n *fleet.Nsqd) {
	t.loops.Go(func() { t.publish(t.active, n) })
}

// publish sends messages to an nsqd until ctx is canceled.
func (t *Traffic) publish(ctx context.Context, n *fleet.Nsqd) {
	for ctx.Err() == nil {
		message := fmt.Sprintf("%s-%d", n.Node.Name, t.now())
		// Only acknowledged messages are required to arrive.
		if n.Publish(ctx, fleet.Common, message) == nil {
			t.mu.Lock()
			t.published = append(t.published, message)
			t.mu.Unlock()
		}
		fleet.Hold(ctx, publishEvery)
	}
}

// deliver waits for the consumers to receive all messages, and records those that are still
// missing.
func (t *Traffic) deliver(ctx context.Context, consumers []*fleet.Consumer) error {
	slices.Sort(t.published)
	var records []history.Delivery
	_, err := fleet.Until(ctx, deliveryWait, func() error {
		records = nil
		complete := true
		for _, c := range consumers {
			got, err := c.Messages()
			if err != nil {
				return err
			}
			missing := difference(t.published, got)
			complete = complete && len(missing) == 0
			records = append(records, history.Delivery{
				Topic:     c.Topic,
				Channel:   c.Channel,
				Published: len(t.published),
				Missing:   missing,
			})
		}
		if !complete {
			return fmt.Errorf("messages are missing")
		}
		return nil
	})
	for _, r := range records {
		t.out.Add(r)
	}
	if records == nil {
		return err
	}
	// Missing messages are not an error here, because the check package reports them.
	return nil
}

// difference returns the elements of the first slice that are not in the second.
func difference(all, others []string) []string {
	there := make(map[string]bool, len(others))
	for _, o := range others {
		there[o] = true
	}
	var missing []string
	for _, one := range all {
		if !there[one] {
			missing = append(missing, one)
		}
	}
	return missing
}
