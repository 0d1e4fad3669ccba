package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// FakeNsqdTimeout is nsqd's real timeout for a lookupd's response (nsqio/nsq, nsqd/lookup_peer.go).
// The PING interval is much shorter than the real 15 s, so that tests do not wait for it.
const (
	FakeNsqdTimeout      = time.Second
	FakeNsqdPingInterval = 200 * time.Millisecond
)

// FakeNsqd simulates one lookupd connection of an nsqd: it registers all its topics and channels,
// and then sends PINGs. After an error it connects to the next of its addresses.
type FakeNsqd struct {
	Name      string
	addresses []string

	mu            sync.Mutex
	Registrations []string
	// The sent field counts the registrations sent on the current connection.
	sent int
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
	c := &FakeNsqd{Name: name, addresses: addresses, Registrations: registrations}
	c.Stop = func() { cancel(); wg.Wait() }
	wg.Go(func() { c.run(ctx) })
	t.Cleanup(c.Stop)
	return c
}

// Key returns the nsqd's producer key, as Producer.Key does.
func (c *FakeNsqd) Key() string { return c.Name + ":4150" }

func (c *FakeNsqd) run(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		err := c.serve(ctx, c.addresses[i%len(c.addresses)])
		c.mu.Lock()
		c.sent = 0
		c.registeredAt = ""
		c.lastErr = err
		c.mu.Unlock()
		Sleep(ctx, FakeNsqdPingInterval)
	}
}

// serve uses one connection until an error occurs.
func (c *FakeNsqd) serve(ctx context.Context, address string) error {
	conn, err := Open(address)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.Timeout = FakeNsqdTimeout
	if _, err := conn.Identify(Identity(c.Name, 4150, 4151)); err != nil {
		return fmt.Errorf("identify at %s: %w", address, err)
	}
	for ctx.Err() == nil {
		next, left := c.next()
		if left {
			if err := conn.ExpectOK("REGISTER " + next); err != nil {
				return fmt.Errorf("%s: %w", address, err)
			}
			continue
		}
		if err := conn.ExpectOK("PING"); err != nil {
			return fmt.Errorf("%s: %w", address, err)
		}
		c.markRegistered(address)
		Sleep(ctx, FakeNsqdPingInterval)
	}
	return ctx.Err()
}

// next returns the next registration to send on the connection.
func (c *FakeNsqd) next() (string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sent == len(c.Registrations) {
		return "", false
	}
	c.sent++
	return c.Registrations[c.sent-1], true
}

func (c *FakeNsqd) markRegistered(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sent == len(c.Registrations) {
		c.registeredAt = address
	}
}

// ConnectedTo returns the address at which the nsqd has completed its registration, or an error if
// the registration is incomplete.
func (c *FakeNsqd) ConnectedTo() (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.registeredAt == "" {
		return "", fmt.Errorf("%s has sent %d of %d registrations; its last connection: %v",
			c.Name, c.sent, len(c.Registrations), c.lastErr)
	}
	return c.registeredAt, nil
}

// HaveSent checks that the nsqds together have sent at least the given number of registrations on
// their current connections.
func HaveSent(clients []*FakeNsqd, enough int) error {
	n := 0
	for _, c := range clients {
		c.mu.Lock()
		n += c.sent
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
