package features

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// followed returns the address of the replica that a Discovery follows, according to its log.
func followed(said *harness.Output) (string, error) {
	_, last, ok := strings.Cut(said.String()[max(0, strings.LastIndex(said.String(), "following a replica")):],
		"replica=http://")
	if !ok {
		return "", errors.New("not following any replica")
	}
	return strings.Fields(last)[0], nil
}

// TestDiscovery checks that a consumer receives a new nsqd's messages within moments of its
// registration, even right after the replica that it follows was killed. A polling consumer needs
// up to a minute.
func TestDiscovery(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	r := c.Replicas
	in, said := harness.Discover(t, "news", "followed", r[0].Lookupd, r[1].Lookupd, r[2].Lookupd)
	polling, polled := harness.NewConsumer(t, "news", "polled")
	if err := polling.ConnectToNSQLookupds([]string{r[0].HTTP, r[1].HTTP, r[2].HTTP}); err != nil {
		t.Fatal(err)
	}
	var address string
	harness.Eventually(t, harness.Timeout, func() (err error) {
		address, err = followed(said)
		return err
	})
	first := newcomer(t, c, "news")
	publishAndReceive(t, first, in, "one")

	for _, replica := range r {
		if replica.HTTP == address {
			replica.Kill()
		}
	}
	// The consumer's existing nsqd connection does not depend on any replica.
	if err := first.Publish("news", "two"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { _, err := in.TimeOf("two"); return err })
	c.WaitForLeader(t)
	harness.Eventually(t, harness.Timeout, func() error {
		now, err := followed(said)
		if err == nil && now == address {
			err = fmt.Errorf("it follows %s, which was killed", now)
		}
		return err
	})
	second := newcomer(t, c, "news")
	publishAndReceive(t, second, in, "three")
	if at, err := polled.TimeOf("one"); err == nil {
		t.Errorf("the consumer that polls every minute had a message at %v", at)
	}
}

// newcomer starts an nsqd and waits until all running replicas list it, so that later timings cover
// only the registration of a topic.
func newcomer(t *testing.T, c *harness.Cluster, topic string) *harness.Nsqd {
	t.Helper()
	var tcp []string
	for _, r := range c.Running() {
		tcp = append(tcp, r.Lookupd.TCP)
	}
	n := harness.StartNsqdFor(t, tcp...)
	harness.Eventually(t, harness.Timeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error {
			nodes, err := l.Nodes()
			if err != nil {
				return err
			}
			for _, p := range nodes {
				if p.Key() == n.TCP {
					return nil
				}
			}
			return fmt.Errorf("%s is not known", n.TCP)
		})
	})
	return n
}

// publishAndReceive publishes the topic's first message on n, which makes n register the topic. It
// logs how long the message takes to reach the consumer.
func publishAndReceive(t *testing.T, n *harness.Nsqd, in *harness.Arrivals, message string) {
	t.Helper()
	begin := time.Now()
	if err := n.Publish("news", message); err != nil {
		t.Fatal(err)
	}
	published := time.Now()
	var at time.Time
	// This usually takes milliseconds. The limit only has to be far below the one-minute polling
	// interval.
	const most = 5 * time.Second
	harness.Eventually(t, most, func() (err error) {
		at, err = in.TimeOf(message)
		return err
	})
	t.Logf("message %q at a new nsqd: published after %v, with the consumer after %v",
		message, published.Sub(begin), at.Sub(begin))
}

// TestDiscoveryOfStockLookupds checks that a Discovery falls back to polling nsqlookupds, which
// have no /watch.
func TestDiscoveryOfStockLookupds(t *testing.T) {
	t.Parallel()
	one, two := harness.StartNsqlookupd(t), harness.StartNsqlookupd(t)
	in, _ := harness.Discover(t, "news", "c", one, two)
	for i, l := range []*harness.Lookupd{one, two} {
		n := harness.StartNsqd(t, l)
		message := fmt.Sprint("message ", i)
		if err := n.Publish("news", message); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, harness.Timeout, func() error { _, err := in.TimeOf(message); return err })
	}
}
