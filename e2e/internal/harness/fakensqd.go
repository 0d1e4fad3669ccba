package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// FakeNsqdTimeout is nsqd's real timeout for a lookupd's response (nsqio/nsq, nsqd/lookup_peer.go).
// The PING interval is much shorter than the real 15 s, so that tests do not wait for it.
const (
	FakeNsqdTimeout      = time.Second
	FakeNsqdPingInterval = 200 * time.Millisecond
)

// FakeNsqd simulates one lookupd connection of an nsqd: it registers all its topics and channels,
// and then sends PINGs and any later changes. After an error it connects to the next of its addresses.
type FakeNsqd struct {
	Name      string
	addresses []string
	// changed is signaled when a command has been queued.
	changed chan struct{}

	mu            sync.Mutex
	Registrations []string
	// queue holds the commands that have yet to be sent on the current connection.
	queue []string
	// acknowledged counts the commands that have succeeded, on all connections.
	acknowledged int
	// sentCount counts the registrations sent on the current connection.
	sentCount int
	// registeredAt is the lookupd's address, once registration is complete.
	registeredAt string
	// lastErr is the error that ended the previous connection.
	lastErr error

	// Stop disconnects the nsqd and waits until the connection is closed.
	Stop func()
}

// StartFakeNsqd starts the producer name:4150, which runs until Stop is called or the test ends.
func StartFakeNsqd(t *testing.T, name string, addresses []string, registrations ...string) *FakeNsqd {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	c := &FakeNsqd{
		Name:          name,
		addresses:     addresses,
		changed:       make(chan struct{}, 1),
		Registrations: slices.Clone(registrations),
	}
	c.Stop = func() { cancel(); wg.Wait() }
	wg.Go(func() { c.run(ctx) })
	t.Cleanup(c.Stop)
	return c
}

// Key returns the nsqd's producer key, as Producer.Key does.
func (c *FakeNsqd) Key() string { return c.Name + ":4150" }

// Register adds a registration, which is "topic" or "topic channel". It does not wait for the lookupd.
func (c *FakeNsqd) Register(registration string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Registrations = append(c.Registrations, registration)
	c.enqueue("REGISTER " + registration)
}

// Unregister removes a registration. It does not wait for the lookupd.
func (c *FakeNsqd) Unregister(registration string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Registrations = slices.DeleteFunc(c.Registrations, func(r string) bool { return r == registration })
	c.enqueue("UNREGISTER " + registration)
}

// enqueue queues a command for the current connection. The caller must hold c.mu.
func (c *FakeNsqd) enqueue(command string) {
	c.queue = append(c.queue, command)
	c.registeredAt = ""
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// Acknowledged returns how many commands have succeeded so far, including PINGs.
func (c *FakeNsqd) Acknowledged() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acknowledged
}

func (c *FakeNsqd) run(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		err := c.serve(ctx, c.addresses[i%len(c.addresses)])
		c.mu.Lock()
		c.sentCount = 0
		c.registeredAt = ""
		c.lastErr = err
		c.mu.Unlock()
		Sleep(ctx, FakeNsqdPingInterval)
	}
}

// serve uses one connection until an error occurs.
func (c *FakeNsqd) serve(ctx context.Context, address string) error {
	conn, err := nsqdconn.Open(address)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.Timeout = FakeNsqdTimeout
	if _, err := conn.Identify(nsqdconn.Identity(c.Name, 4150, 4151)); err != nil {
		return fmt.Errorf("identify at %s: %w", address, err)
	}
	c.queueRegistrations()
	for ctx.Err() == nil {
		command := c.next()
		if err := conn.ExpectOK(command); err != nil {
			return fmt.Errorf("%s: %w", address, err)
		}
		if idle := c.acknowledge(command, address); idle {
			select {
			case <-c.changed:
			case <-time.After(FakeNsqdPingInterval):
			case <-ctx.Done():
			}
		}
	}
	return ctx.Err()
}

// queueRegistrations replaces the queue with what a new connection must send.
func (c *FakeNsqd) queueRegistrations() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = nil
	for _, registration := range c.Registrations {
		c.queue = append(c.queue, "REGISTER "+registration)
	}
}

// next returns the next command to send on the connection, which is PING if none is queued.
func (c *FakeNsqd) next() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.queue) == 0 {
		return "PING"
	}
	command := c.queue[0]
	c.queue = c.queue[1:]
	if strings.HasPrefix(command, "REGISTER ") {
		c.sentCount++
	}
	return command
}

// acknowledge records that a command has succeeded, and reports whether it was the PING that completes
// the registration.
func (c *FakeNsqd) acknowledge(command, address string) (idle bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged++
	if command != "PING" || len(c.queue) > 0 {
		return false
	}
	c.registeredAt = address
	return true
}

// ConnectedTo returns the address at which the nsqd has completed its registration, or an error if
// the registration is incomplete.
func (c *FakeNsqd) ConnectedTo() (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.registeredAt == "" {
		return "", fmt.Errorf("%s has sent %d of %d registrations; its last connection: %v",
			c.Name, c.sentCount, len(c.Registrations), c.lastErr)
	}
	return c.registeredAt, nil
}

// HaveSent checks that the nsqds together have sent at least the given number of registrations on
// their current connections.
func HaveSent(clients []*FakeNsqd, enough int) error {
	n := 0
	for _, c := range clients {
		c.mu.Lock()
		n += c.sentCount
		c.mu.Unlock()
	}
	if n < enough {
		return fmt.Errorf("%d registrations were sent, want %d", n, enough)
	}
	return nil
}

// topicsByProducer returns each nsqd's topics by producer key.
func topicsByProducer(clients []*FakeNsqd) map[string][]string {
	byKey := map[string][]string{}
	for _, c := range clients {
		c.mu.Lock()
		for _, r := range c.Registrations {
			topic, _, _ := strings.Cut(r, " ")
			if !slices.Contains(byKey[c.Key()], topic) {
				byKey[c.Key()] = append(byKey[c.Key()], topic)
			}
		}
		c.mu.Unlock()
	}
	return byKey
}

// IsListed checks that /nodes lists the nsqd with exactly its topics.
func (c *FakeNsqd) IsListed(l *Lookupd) error {
	nodes, err := l.Nodes()
	if err != nil {
		return err
	}
	topics := topicsByProducer([]*FakeNsqd{c})[c.Key()]
	if slices.ContainsFunc(nodes, func(n Producer) bool { return n.Key() == c.Key() && SameSet(n.Topics, topics) }) {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Errorf("%s: %s is not listed with %v; its last connection: %v", l.Name, c.Name, topics, c.lastErr)
}

// ListsExactly checks that /nodes and /lookup list each nsqd once with all its topics, and no other
// producer.
func ListsExactly(l *Lookupd, clients []*FakeNsqd) error {
	want := topicsByProducer(clients)
	nodes, err := l.Nodes()
	if err != nil {
		return err
	}
	byTopic := map[string][]string{}
	for _, n := range nodes {
		topics, known := want[n.Key()]
		if !known || !SameSet(n.Topics, topics) {
			return fmt.Errorf("%s: /nodes has %s with %v, want %v", l.Name, n.Key(), n.Topics, topics)
		}
	}
	for key, topics := range want {
		for _, topic := range topics {
			byTopic[topic] = append(byTopic[topic], key)
		}
	}
	if len(nodes) != len(want) {
		return fmt.Errorf("%s: /nodes has %v, want %d", l.Name, Keys(nodes), len(want))
	}
	for topic, producers := range byTopic {
		if err := l.HasProducers(topic, producers...); err != nil {
			return err
		}
	}
	return nil
}
