package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"
)

// TestWithoutQuorum kills two of three replicas with -without-quorum=overlay. The last one must serve nsqds and
// consumers like an nsqlookupd. When the majority is back, all replicas must get its registrations, without a gap or a
// wrong producer.
func TestWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "-without-quorum", "overlay")
	before := startNsqdFor(t, c.tcp()...)
	if err := before.publish("before", "x"); err != nil {
		t.Fatal(err)
	}
	eventually(t, patience, func() error {
		return c.everywhere(func(l *lookupd) error { return l.hasProducers("before", before.tcp) })
	})
	left, lost := c.replicas[2], c.replicas[:2]
	if err := left.overlaid("before", ""); err != nil {
		t.Error(err)
	}
	kill(t, lost...)

	in := startConsumer(t, left.lookupd, "new", "workers")
	fresh := startNsqd(t, left.lookupd)
	discover(t, "new", "discovered", c.replicas[0].lookupd, c.replicas[1].lookupd, left.lookupd)
	if err := fresh.publish("new", "first"); err != nil {
		t.Fatal(err)
	}
	eventually(t, patience, func() error { return in.has([]string{"first"}) })
	eventually(t, patience, func() error { return fresh.hasChannels("new", "workers", "discovered") })
	if err := left.overlaid("new", "true"); err != nil {
		t.Error(err)
	}
	shown := func() error {
		return errors.Join(left.hasProducers("new", fresh.tcp), left.hasProducers("before", before.tcp))
	}
	throughout(t, 8*time.Second, func() error { // longer than the isolation timeout
		return errors.Join(shown(), left.get("/readyz", nil))
	})
	late := startNsqd(t, left.lookupd)
	if err := late.publish("late", "x"); err != nil {
		t.Fatal(err)
	}
	eventually(t, patience, func() error { return left.hasProducers("late", late.tcp) })

	c.comeBack(t, lost, left, func(l *lookupd) error {
		return errors.Join(l.hasProducers("before", before.tcp), l.hasProducers("new", fresh.tcp),
			l.hasProducers("late", late.tcp))
	})
	late.stop(t, syscall.SIGTERM)
	eventually(t, patience, func() error {
		return c.everywhere(func(l *lookupd) error { return l.hasProducers("late") })
	})
}

// comeBack restarts the lost replicas. The remaining replica must list everything meanwhile, and all replicas in the
// end.
func (c *cluster) comeBack(t *testing.T, lost []*replica, left *replica, lists func(*lookupd) error) {
	t.Helper()
	for _, r := range lost {
		r.launch(t)
	}
	eventually(t, clusterPatience, func() error {
		if err := lists(left.lookupd); err != nil {
			t.Fatalf("a gap while the majority comes back: %v", err)
		}
		_, err := c.led()
		return errors.Join(err, left.overlaid("new", ""))
	})
	c.agree(t)
	if err := c.everywhere(lists); err != nil {
		t.Error(err)
	}
}

// overlaid returns nil when a lookup of the topic has this value of X-Raftlookup-Overlay.
func (r *replica) overlaid(topic, want string) error {
	a, err := r.client.Get("http://" + r.http + "/lookup?topic=" + topic)
	if err != nil {
		return err
	}
	defer func() { _ = a.Body.Close() }()
	if got := a.Header.Get("X-Raftlookup-Overlay"); got != want || a.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s, X-Raftlookup-Overlay %q, want %q", r.name, a.Status, got, want)
	}
	return nil
}
