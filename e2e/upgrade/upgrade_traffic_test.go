package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// traffic is the workload that runs while replicas are replaced. Some nsqds stay unchanged, others
// register and unregister topics, HTTP clients create and delete topics, and consumers poll
// /lookup.
type traffic struct {
	*harness.Cluster
	ledger   *harness.Ledger
	changing []*harness.FakeNsqd
	nsqds    []*harness.Nsqd // real processes
	quiet    func()          // stops the changes but keeps the nsqds connected
	stop     func()          // stops everything else
}

const (
	keptTopic = "kept" // registered by the unchanged nsqds
	// messageTopic carries messages, so only the real nsqds have it.
	messageTopic = "messages"
	// changeEvery is the interval between two changes of the same kind.
	changeEvery = 10 * time.Millisecond
)

// startTraffic starts the workload. From then on, every replica must list the unchanged nsqds in
// every lookup of keptTopic.
func startTraffic(t *testing.T, c *harness.Cluster) *traffic {
	t.Helper()
	w := &traffic{Cluster: c, ledger: harness.NewLedger()}
	var stay []string
	for i, address := range c.TCPAddresses() {
		addresses := append(slices.Clone(c.TCPAddresses()[i:]), c.TCPAddresses()[:i]...)
		stay = append(stay, harness.StartFakeNsqd(t, fmt.Sprintf("nsqd-%d", i), addresses, keptTopic+" c").Key())
		w.nsqds = append(w.nsqds, harness.StartNsqdFor(t, address)) // connected to only one replica
		w.changing = append(w.changing, harness.StartFakeNsqd(t, fmt.Sprintf("changing-%d", i), addresses))
	}
	w.nsqds = append(w.nsqds, harness.StartNsqdFor(t, c.TCPAddresses()...))
	for _, n := range w.nsqds {
		err := errors.Join(n.Post("/topic/create?topic="+keptTopic, ""),
			n.Post("/topic/create?topic="+messageTopic, ""))
		if err != nil {
			t.Fatal(err)
		}
		stay = append(stay, n.TCP)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers(keptTopic, stay...) })
	})
	ctx, cancel := context.WithCancel(t.Context())
	var changes sync.WaitGroup
	changes.Go(func() { w.edit(ctx) })
	for _, n := range w.changing {
		changes.Go(func() { changeTopics(ctx, n) })
	}
	w.quiet = func() { cancel(); changes.Wait() }
	t.Cleanup(w.quiet)
	watched := (&harness.Deployment{Cluster: c}).WatchLookups(t, keptTopic, stay...)
	w.stop = func() {
		for _, n := range w.changing {
			n.Stop()
		}
		watched()
	}
	return w
}

// checkDelivery publishes a message to every real nsqd, and waits until a new consumer, which knows
// only the replicas, has received them all.
func (w *traffic) checkDelivery(t *testing.T, what string) {
	t.Helper()
	var messages, addresses []string
	for _, n := range w.nsqds {
		message := fmt.Sprintf("%s at %s", what, n.TCP)
		if err := n.Publish(messageTopic, message); err != nil {
			t.Fatal(err)
		}
		messages = append(messages, message)
	}
	for _, r := range w.Replicas {
		addresses = append(addresses, r.HTTP)
	}
	consumer, arrivals := harness.NewConsumer(t, messageTopic, "c")
	// The next step's messages must go to the next consumer.
	defer func() { consumer.Stop(); <-consumer.StopChan }()
	if err := consumer.ConnectToNSQLookupds(addresses); err != nil {
		t.Fatal(err)
	}
	for _, message := range messages {
		harness.Eventually(t, harness.ClusterTimeout, func() error {
			_, err := arrivals.TimeOf(message)
			return err
		})
	}
}

// edit creates topics at each replica in turn, and later deletes every other one.
func (w *traffic) edit(ctx context.Context) {
	const keep = 20
	client := harness.NewHTTPClient()
	client.Timeout = 2 * time.Second
	defer client.CloseIdleConnections()
	post := func(i int, path string) func() error {
		at := w.Replicas[i%len(w.Replicas)].HTTP
		return func() error { return harness.Call(client, http.MethodPost, "http://"+at+path, "", nil) }
	}
	for i := 0; ctx.Err() == nil; i++ {
		topic := fmt.Sprintf("edited-%d", i)
		w.ledger.Create(topic, post(i, "/topic/create?topic="+topic))
		if old := i - keep; old >= 0 && old%2 == 0 {
			topic := fmt.Sprintf("edited-%d", old)
			w.ledger.Delete(topic, post(i, "/topic/delete?topic="+topic))
		}
		harness.Sleep(ctx, changeEvery)
	}
}

// waitForLedger waits until every running replica has all topics whose creation was acknowledged,
// and none that were deleted.
func (w *traffic) waitForLedger(t *testing.T) {
	t.Helper()
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return w.CheckAll(func(l *harness.Lookupd) error {
			topics, err := l.Topics()
			topics = slices.DeleteFunc(topics, func(topic string) bool { return !strings.HasPrefix(topic, "edited-") })
			return errors.Join(err, w.ledger.Compare("", topics))
		})
	})
}

// fingerprints checks that all running replicas have the same fingerprint at an index that they
// have all applied. The log may keep growing.
func fingerprints(c *harness.Cluster) error {
	var index uint64
	for i, r := range c.Running() {
		s, err := r.Status()
		if err != nil {
			return err
		}
		if i == 0 || s.AppliedIndex < index {
			index = s.AppliedIndex
		}
	}
	return c.SameResponse(fmt.Sprintf("/cluster/fingerprint?index=%d", index))
}

// changeTopics keeps registering a new topic and unregistering an older one, until ctx is canceled.
func changeTopics(ctx context.Context, n *harness.FakeNsqd) {
	const keeps = 10
	for i := 1; ctx.Err() == nil; i++ {
		n.Register(fmt.Sprintf("%s-%d", n.Name, i))
		n.Unregister(fmt.Sprintf("%s-%d", n.Name, i-keeps))
		// Wait for the responses, so that a slow replica does not build up a backlog.
		for harness.Sleep(ctx, changeEvery); ctx.Err() == nil; harness.Sleep(ctx, changeEvery) {
			if _, err := n.ConnectedTo(); err == nil {
				break
			}
		}
	}
}

// progress returns the number of completed commands of the HTTP client, followed by that of each
// nsqd.
func (w *traffic) progress() []int {
	counts := []int{w.ledger.Len()}
	for _, n := range w.changing {
		counts = append(counts, n.Acknowledged())
	}
	return counts
}
