package compat

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// hasQueues checks the channels and the silent nsqds in a response of /queues, which get decodes.
func hasQueues(get func(into any) error, want ...string) error {
	var q api.Queues
	if err := get(&q); err != nil {
		return err
	}
	var got []string
	for _, t := range q.Topics {
		for _, c := range t.Channels {
			line := fmt.Sprintf("%s: %d waiting, %d deferred, %d consumers",
				c.Channel, c.Depth, c.Deferred, c.Consumers)
			for _, o := range c.Obstacles {
				line += fmt.Sprintf(", %s on %d", o.Cause, o.Nsqds)
			}
			got = append(got, line)
		}
	}
	for _, n := range q.Unanswered {
		got = append(got, fmt.Sprint(n.Node, " ", n.Cause))
	}
	if strings.Join(got, "; ") != strings.Join(want, "; ") {
		return fmt.Errorf("the queues are %q, want %q; %v", got, want, q.Unanswered)
	}
	return nil
}

// TestQueues reads the queues of the newest and the oldest supported nsqd. TestNsqdThatRequiresTLS covers TLS.
func TestQueues(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	l := harness.StartRaftlookupd(t, "-create-missing-channels=false")
	newer, older := harness.StartNsqd(t, l), harness.StartNsqdBinary(t, harness.OlderNSQ(t, "1.2.0", "nsqd"), l.TCP)
	for _, n := range []*harness.Nsqd{newer, older} {
		if err := errors.Join(n.Post("/topic/create?topic=orders", ""),
			n.Post("/channel/create?topic=orders&channel=billing", "")); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(
		older.Post("/channel/create?topic=orders&channel=audit", ""),
		older.Post("/channel/pause?topic=orders&channel=billing", ""),
		older.Post("/mpub?topic=orders", "1\n2\n3"),
		older.Post("/pub?topic=orders&defer=3000000", "later"),
		newer.Post("/pub?topic=orders&defer=3000000", "later"),
	); err != nil {
		t.Fatal(err)
	}
	harness.StartConsumer(t, l, "orders", "billing")
	expect := func(want ...string) {
		t.Helper()
		for _, path := range []string{api.QueuesPath, api.QueuesPath + "?topic=orders"} {
			harness.Eventually(t, harness.Timeout, func() error {
				return hasQueues(func(into any) error { return l.Get(path, into) }, want...)
			})
		}
	}
	expect("audit: 3 waiting, 1 deferred, 0 consumers, no_consumer on 1, channel_missing on 1",
		"billing: 3 waiting, 2 deferred, 2 consumers, channel_paused on 1")

	older.Kill()
	expect("audit: 0 waiting, 0 deferred, 0 consumers, channel_missing on 1",
		"billing: 0 waiting, 1 deferred, 1 consumers", older.HTTP+" offline")
}
