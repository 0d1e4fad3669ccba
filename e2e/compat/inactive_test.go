package compat

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// lifetime is short because the tests wait for it. An expiry may be off by precision, and polling
// on a busy machine may add slack.
const (
	lifetime  = time.Second
	precision = 25 * time.Millisecond
	slack     = 400 * time.Millisecond
)

// TestInactiveAndTombstone checks that both programs expire inactive producers and tombstones after
// the same time.
func TestInactiveAndTombstone(t *testing.T) {
	t.Parallel()
	for _, start := range []func(*testing.T, ...string) *harness.Lookupd{harness.StartNsqlookupd,
		harness.StartRaftlookupd} {
		l := start(t, "-log-level", "warn", "-inactive-producer-timeout", lifetime.String(),
			"-tombstone-lifetime", lifetime.String())
		t.Run(l.Name+" inactive", func(t *testing.T) { testInactive(t, l) })
		t.Run(l.Name+" tombstone", func(t *testing.T) { testTombstone(t, l) })
	}
}

// beforeExpiry runs attempt, which starts a lifetime and checks that it has not ended, and returns when
// the successful attempt began. A failed attempt is repeated only if it took the whole lifetime, because
// it then proves nothing.
func beforeExpiry(t *testing.T, attempt func() error) time.Time {
	t.Helper()
	var began time.Time
	harness.Eventually(t, harness.Timeout, func() error {
		began = time.Now()
		err := attempt()
		if err != nil && time.Since(began) < lifetime-precision {
			t.Fatal(err)
		}
		return err
	})
	return began
}

// waitForExpiry polls expired until it returns nil, for a lifetime that began at some time between
// start and now. It fails the test if the expiry was observed too early, or if a check that began
// too late still did not observe it. Delays in the test itself can therefore not fail it.
func waitForExpiry(t *testing.T, what string, start time.Time, expired func() error) {
	t.Helper()
	deadline := time.Now().Add(lifetime + precision + slack)
	if err := harness.Poll(time.Until(deadline), expired); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	if took := time.Since(start); took < lifetime-precision {
		t.Errorf("%s took only %v, want %v", what, took, lifetime)
	}
}

func testInactive(t *testing.T, l *harness.Lookupd) {
	const topic, key = "inactive", "nsqd-i:4150"
	c := harness.MustConnect(t, l, "nsqd-i", topic+" channel")
	visible := func() error { return errors.Join(l.HasProducers(topic, key), l.HasNodes(key)) }
	gone := func() error { return errors.Join(l.HasProducers(topic), l.HasNodes()) }

	var lastPing time.Time
	harness.Throughout(t, 2*lifetime, func() error {
		if time.Since(lastPing) > lifetime/5 {
			lastPing = time.Now()
			if err := c.ExpectOK("PING"); err != nil {
				return err
			}
		}
		if err := visible(); err != nil && time.Since(lastPing) < lifetime-precision {
			return err
		}
		return nil
	})

	lastPing = time.Now()
	for _, line := range []string{"PING", "REGISTER " + topic + " channel"} {
		if err := c.ExpectOK(line); err != nil {
			t.Fatal(err)
		}
	}
	waitForExpiry(t, "becoming inactive", lastPing, gone)
	if err := stillKnown(l, topic, key); err != nil {
		t.Error(err)
	}
	// REGISTER does not reactivate a producer, because nsqlookupd updates the time only on IDENTIFY
	// and PING.
	if err := errors.Join(c.ExpectOK("REGISTER "+topic+" channel2"), gone()); err != nil {
		t.Error(err)
	}
	beforeExpiry(t, func() error { return errors.Join(c.ExpectOK("PING"), visible()) })
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return l.HasForgotten(key) })
}

// stillKnown checks that an inactive producer remains in /debug and that its topic is still listed.
func stillKnown(l *harness.Lookupd, topic, key string) error {
	rows, err := l.DebugRows()
	if err != nil {
		return err
	}
	for _, row := range []string{"client::", "topic:" + topic + ":", "channel:" + topic + ":channel"} {
		if got := harness.Keys(rows[row]); !slices.Equal(got, []string{key}) {
			return fmt.Errorf("row %s of /debug has %v, want %s", row, got, key)
		}
	}
	topics, err := l.Topics()
	if err == nil && !slices.Contains(topics, topic) {
		return fmt.Errorf("topics are %v, want %s in them", topics, topic)
	}
	return err
}

func testTombstone(t *testing.T, l *harness.Lookupd) {
	const topic, key = "tombstoned", "nsqd-t:4150"
	c := harness.MustConnect(t, l, "nsqd-t", topic+" channel", "other channel")
	start := beforeExpiry(t, func() error {
		return errors.Join(c.ExpectOK("PING"), l.Post("/topic/tombstone?topic="+topic+"&node=nsqd-t:4151"),
			l.HasProducers(topic), l.HasProducers("other", key), hasTombstone(l, topic, true))
	})
	waitForExpiry(t, "expiry of the tombstone", start, func() error {
		return errors.Join(c.ExpectOK("PING"), l.HasProducers(topic, key))
	})
	beforeExpiry(t, func() error { return errors.Join(c.ExpectOK("PING"), hasTombstone(l, topic, false)) })
}

// hasTombstone checks that /nodes lists one producer, and that its tombstone for topic equals want.
func hasTombstone(l *harness.Lookupd, topic string, want bool) error {
	nodes, err := l.Nodes()
	if err != nil {
		return err
	}
	if len(nodes) != 1 {
		return fmt.Errorf("%d nodes, want 1", len(nodes))
	}
	i := slices.Index(nodes[0].Topics, topic)
	if i < 0 || i >= len(nodes[0].Tombstones) {
		return fmt.Errorf("no tombstone for %s in %+v", topic, nodes[0])
	}
	if nodes[0].Tombstones[i] != want {
		return fmt.Errorf("tombstoned is %v, want %v", !want, want)
	}
	return nil
}
