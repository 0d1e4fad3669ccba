package restarts

import (
	"errors"
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestWithoutQuorum kills two of three replicas. The survivor must serve nsqds and consumers like a
// standalone nsqlookupd. Once quorum is restored, all replicas must get its registrations, with no
// missing or stale producer at any point.
func TestWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	before := harness.StartNsqdFor(t, c.TCPAddresses()...)
	if err := before.Publish("before", "x"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("before", before.TCP) })
	})
	left, lost := c.Replicas[2], c.Replicas[:2]
	// On a busy machine, a read that outwaits a slow commit turns the overlay on briefly.
	harness.Eventually(t, harness.Timeout, func() error { return overlaid(left, "before", "") })
	kill(t, lost...)

	in := harness.StartConsumer(t, left.Lookupd, "new", "workers")
	fresh := harness.StartNsqd(t, left.Lookupd)
	harness.Discover(t, "new", "discovered", c.Replicas[0].Lookupd, c.Replicas[1].Lookupd, left.Lookupd)
	if err := fresh.Publish("new", "first"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return in.Has([]string{"first"}) })
	harness.Eventually(t, harness.Timeout, func() error { return fresh.HasChannels("new", "workers", "discovered") })
	if err := overlaid(left, "new", "true"); err != nil {
		t.Error(err)
	}
	shown := func() error {
		return errors.Join(left.HasProducers("new", fresh.TCP), left.HasProducers("before", before.TCP))
	}
	// Keep checking for longer than the isolation timeout.
	harness.Throughout(t, 8*time.Second, func() error {
		return errors.Join(shown(), left.Get("/readyz?for=lookups", nil))
	})
	late := harness.StartNsqd(t, left.Lookupd)
	if err := late.Publish("late", "x"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return left.HasProducers("late", late.TCP) })

	restoreQuorum(t, c, lost, left, func(l *harness.Lookupd) error {
		return errors.Join(l.HasProducers("before", before.TCP), l.HasProducers("new", fresh.TCP),
			l.HasProducers("late", late.TCP))
	})
	late.Stop(t, syscall.SIGTERM)
	harness.Eventually(t, harness.Timeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("late") })
	})
}

// restoreQuorum restarts the lost replicas. The survivor must satisfy lists throughout, and all
// replicas must satisfy it in the end.
func restoreQuorum(
	t *testing.T,
	c *harness.Cluster,
	lost []*harness.Replica,
	left *harness.Replica,
	lists func(*harness.Lookupd) error,
) {
	t.Helper()
	for _, r := range lost {
		r.Launch(t)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		if err := lists(left.Lookupd); err != nil {
			t.Fatalf("an nsqd was unlisted while the majority came back: %v", err)
		}
		_, err := c.Leader()
		return errors.Join(err, overlaid(left, "new", ""))
	})
	c.WaitConverged(t)
	if err := c.CheckAll(lists); err != nil {
		t.Error(err)
	}
}

// overlaid checks that a lookup of topic has the given X-Raftlookup-Overlay header.
func overlaid(r *harness.Replica, topic, want string) error {
	a, err := r.Client.Get("http://" + r.HTTP + "/lookup?topic=" + topic)
	if err != nil {
		return err
	}
	defer func() { _ = a.Body.Close() }()
	if got := a.Header.Get("X-Raftlookup-Overlay"); got != want || a.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s, X-Raftlookup-Overlay %q, want %q", r.Name, a.Status, got, want)
	}
	return nil
}
