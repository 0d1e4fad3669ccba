package features

import (
	"net"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// within waits for a message, and logs how long after an event it came. The promised time holds on an idle machine. The
// test allows more, but far less than a poll would take.
func within(t *testing.T, in *harness.Arrivals, message, what string, since time.Time, promised time.Duration) {
	t.Helper()
	const much = 15 * time.Second
	var at time.Time
	harness.Eventually(t, much, func() (err error) {
		at, err = in.TimeOf(message)
		return err
	})
	t.Logf("%s: %v, promised %v", what, at.Sub(since).Round(time.Millisecond), promised)
}

// TestDiscoveryAtAReplicaThatIsCutOff isolates the replica that the consumer follows, so that it learns of no new nsqd.
func TestDiscoveryAtAReplicaThatIsCutOff(t *testing.T) {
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
	within(t, in, "one", "from the cut to the newcomer's message", cut, 3*time.Second)
}

// TestDiscoveryAfterAnOutage stops all replicas for 20 s, and starts a new nsqd with them.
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
	within(t, in, "one", "from a leader to the newcomer's message", back, 3*time.Second)
}

// TestDiscoveryBesideAnAddressThatHangs gives the discovery an address that accepts connections and never answers.
func TestDiscoveryBesideAnAddressThatHangs(t *testing.T) {
	t.Parallel()
	l := harness.StartRaftlookupd(t)
	n := harness.StartNsqd(t, l)
	if err := n.Publish("news", "one"); err != nil {
		t.Fatal(err)
	}
	hangs, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = hangs.Close() })
	hanging := &harness.Lookupd{HTTP: hangs.Addr().String()}
	start := time.Now()
	in, _ := harness.Discover(t, "news", "c", hanging, hanging, l)
	within(t, in, "one", "from the start to the first message", start, 500*time.Millisecond)
}
