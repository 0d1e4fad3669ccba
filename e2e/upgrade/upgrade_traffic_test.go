package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// traffic is the workload that runs while replicas are replaced. Some nsqds stay unchanged, others
// register and unregister topics, HTTP clients create and delete topics, and consumers poll
// /lookup.
type traffic struct {
	*harness.Cluster
	ledger   *harness.Ledger
	changing []*changingNsqd
	quiet    func() // stops the changes but keeps the nsqds connected
	stop     func() // stops everything else
}

const (
	keptTopic = "kept" // registered by the unchanged nsqds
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
		n := harness.StartNsqdFor(t, address) // connected to only one replica
		if err := n.Post("/topic/create?topic="+keptTopic, ""); err != nil {
			t.Fatal(err)
		}
		stay = append(stay, n.TCP)
		w.changing = append(w.changing, &changingNsqd{
			name:      fmt.Sprintf("changing-%d", i),
			addresses: addresses,
			topics:    map[string]bool{},
		})
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers(keptTopic, stay...) })
	})
	ctx, cancel := context.WithCancel(t.Context())
	changing, quiet := context.WithCancel(ctx)
	var editor, nsqds sync.WaitGroup
	editor.Go(func() { w.edit(changing) })
	for _, n := range w.changing {
		nsqds.Go(func() { n.run(ctx, changing) })
	}
	t.Cleanup(func() { cancel(); editor.Wait(); nsqds.Wait() })
	watched := (&harness.Deployment{Cluster: c}).WatchLookups(t, keptTopic, stay...)
	w.quiet = func() { quiet(); editor.Wait() }
	w.stop = func() { cancel(); nsqds.Wait(); watched() }
	return w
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

// changingNsqd simulates an nsqd that keeps registering and unregistering topics until the context
// changing is canceled. After an error it connects to its next address and registers everything
// again.
type changingNsqd struct {
	name      string
	addresses []string

	mu       sync.Mutex
	topics   map[string]bool // currently registered
	next     int
	commands int   // acknowledged commands
	last     error // the error that ended the last connection
}

func (n *changingNsqd) run(ctx, changing context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		err := n.serve(ctx, changing, n.addresses[i%len(n.addresses)])
		n.mu.Lock()
		n.last = err
		n.mu.Unlock()
		harness.Sleep(ctx, harness.FakeNsqdPingInterval)
	}
}

// serve uses one connection until an error occurs.
func (n *changingNsqd) serve(ctx, changing context.Context, address string) error {
	conn, err := harness.Open(address)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.Timeout = harness.FakeNsqdTimeout
	if _, err := conn.Identify(harness.Identity(n.name, 4150, 4151)); err != nil {
		return err
	}
	for _, topic := range n.currentTopics() {
		if err := n.send(conn, "REGISTER "+topic); err != nil {
			return err
		}
	}
	for ctx.Err() == nil {
		if err := n.send(conn, "PING"); err != nil {
			return err
		}
		if changing.Err() != nil {
			harness.Sleep(ctx, harness.FakeNsqdPingInterval)
			continue
		}
		if err := n.change(conn); err != nil {
			return err
		}
		harness.Sleep(changing, changeEvery)
	}
	return ctx.Err()
}

// change registers a topic, and unregisters an older one.
func (n *changingNsqd) change(conn *harness.Conn) error {
	const keeps = 10
	n.mu.Lock()
	n.next++
	come, gone := fmt.Sprintf("%s-%d", n.name, n.next), fmt.Sprintf("%s-%d", n.name, n.next-keeps)
	n.topics[come] = true
	delete(n.topics, gone)
	n.mu.Unlock()
	return errors.Join(n.send(conn, "REGISTER "+come), n.send(conn, "UNREGISTER "+gone))
}

func (n *changingNsqd) send(conn *harness.Conn, command string) error {
	if err := conn.ExpectOK(command); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.commands++
	return nil
}

func (n *changingNsqd) currentTopics() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.topics))
}

// isListed checks that /nodes lists the nsqd with exactly its topics.
func (n *changingNsqd) isListed(l *harness.Lookupd) error {
	nodes, err := l.Nodes()
	if err != nil {
		return err
	}
	for _, node := range nodes {
		if node.Key() == n.name+":4150" && harness.SameSet(node.Topics, n.currentTopics()) {
			return nil
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return fmt.Errorf("%s: %s is not listed with %v; its last connection: %w", l.Name, n.name, n.topics, n.last)
}

// progress returns the number of completed commands of the HTTP client, followed by that of each
// nsqd.
func (w *traffic) progress() []int {
	counts := []int{w.ledger.Len()}
	for _, n := range w.changing {
		counts = append(counts, n.done())
	}
	return counts
}

func (n *changingNsqd) done() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.commands
}
