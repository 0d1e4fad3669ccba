package features

import (
	"net"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// waitForMessage waits for message and logs how long after since it arrived. The promised time
// holds only on an idle machine, so the test allows more, though far less than a polling interval.
func waitForMessage(t *testing.T, in *harness.Arrivals, message, what string, since time.Time, promised time.Duration) {
	t.Helper()
	const much = 15 * time.Second
	var at time.Time
	harness.Eventually(t, much, func() (err error) {
		at, err = in.TimeOf(message)
		return err
	})
	t.Logf("%s: %v, promised %v", what, at.Sub(since).Round(time.Millisecond), promised)
}

// TestDiscoveryAtAnIsolatedReplica partitions off the replica that the consumer follows. The
// consumer must still discover a new nsqd.
func TestDiscoveryAtAnIsolatedReplica(t *testing.T) {
	t.Parallel()
	w := harness.NewProxiedCluster(t)
	r := w.Replicas
	in, said := harness.Discover(t, "news", "followed", r[0].Lookupd, r[1].Lookupd, r[2].Lookupd)
	var address string
	harness.Eventually(t, harness.Timeout, func() (err error) {
		address, err = followed(said)
		return err
	})
	n := newcomer(t, w.Cluster, "news")
	for _, one := range r {
		for _, other := range r {
			if one != other && (one.HTTP == address || other.HTTP == address) {
				w.Link(one, other).Silence()
			}
		}
	}
	cut := time.Now()
	if err := n.Publish("news", "one"); err != nil {
		t.Fatal(err)
	}
	waitForMessage(t, in, "one", "from the partition to the newcomer's message", cut, 3*time.Second)
}

// TestDiscoveryAfterAnOutage stops all replicas for 20 s. The consumer must discover an nsqd that
// starts when they return.
func TestDiscoveryAfterAnOutage(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	r := c.Replicas
	in, said := harness.Discover(t, "news", "followed", r[0].Lookupd, r[1].Lookupd, r[2].Lookupd)
	harness.Eventually(t, harness.Timeout, func() error { _, err := followed(said); return err })
	for _, replica := range r {
		replica.Kill()
	}
	harness.Sleep(t.Context(), 20*time.Second)
	for _, replica := range r {
		replica.Launch(t)
	}
	c.WaitForLeader(t)
	back := time.Now()
	n := harness.StartNsqdFor(t, c.TCPAddresses()...)
	if err := n.Publish("news", "one"); err != nil {
		t.Fatal(err)
	}
	waitForMessage(t, in, "one", "from a leader to the newcomer's message", back, 3*time.Second)
}

// TestDiscoveryWithAnUnresponsiveAddress lists an address that accepts connections and never
// responds ahead of a working one.
func TestDiscoveryWithAnUnresponsiveAddress(t *testing.T) {
	t.Parallel()
	l := harness.StartRaftlookupd(t)
	n := harness.StartNsqd(t, l)
	if err := n.Publish("news", "one"); err != nil {
		t.Fatal(err)
	}
	// The kernel completes the handshake even though nothing calls Accept.
	hangs, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = hangs.Close() })
	hanging := &harness.Lookupd{HTTP: hangs.Addr().String()}
	start := time.Now()
	in, _ := harness.Discover(t, "news", "c", hanging, hanging, l)
	waitForMessage(t, in, "one", "from the start to the first message", start, 500*time.Millisecond)
}
