package simulation_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/discovery"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// connections is a discovery.Consumer that records its nsqds.
type connections struct {
	mu    sync.Mutex
	nsqds map[string]bool
}

func (c *connections) ConnectToNSQD(address string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nsqds[address] = true
	return nil
}

func (c *connections) DisconnectFromNSQD(address string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.nsqds, address)
	return nil
}

func (c *connections) addresses() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.nsqds))
}

// startDiscovery runs a consumer and a publisher of the topic "orders".
func startDiscovery(w *simulation.World, c simulation.Cluster) (consumer, publisher func() []string) {
	transport := &http.Transport{DialContext: w.AddMachine("app").NewProcess().DialContext, DisableKeepAlives: true}
	cfg := discovery.Config{Topic: "orders", Client: &http.Client{Transport: transport}}
	for _, r := range c {
		cfg.Addresses = append(cfg.Addresses, r.HTTPAddress())
	}
	d, err := discovery.New(cfg)
	w.Must(err)
	publishers, err := discovery.NewPublishers(cfg)
	w.Must(err)
	connected := &connections{nsqds: make(map[string]bool)}
	w.Go(func(ctx context.Context) { _ = d.Run(ctx, connected) })
	w.Go(func(ctx context.Context) { _ = publishers.Run(ctx) })
	return connected.addresses, publishers.Addresses
}

func awaitNsqds(w *simulation.World, limit time.Duration, who string, list func() []string, want ...string) {
	w.AwaitWithin(limit, fmt.Sprintf("the %s has %v", who, want), func() error {
		var got []string
		for _, address := range list() {
			name, _, _ := strings.Cut(address, ":")
			got = append(got, name)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("it has %v", got)
		}
		return nil
	})
}

func startNsqdWithOrders(w *simulation.World, name string, lookupds ...string) *simulation.Nsqd {
	nsqd := w.StartNsqd(w.AddMachine(name), lookupds...)
	nsqd.Create("orders", "")
	return nsqd
}

func TestDiscoveryWithAPartitionedReplica(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leader := c.AwaitLeader()
		isolated := c.Without(leader)[0]
		startNsqdWithOrders(w, "a", c.TCPAddresses()...)
		consumer, publisher := startDiscovery(w, c)
		awaitNsqds(w, 2*time.Second, "publisher", publisher, "a")
		w.Partition(isolated)
		time.Sleep(10 * time.Second)

		startNsqdWithOrders(w, "b", isolated.TCPAddress())
		awaitNsqds(w, 18*time.Second, "consumer", consumer, "a", "b")
		awaitNsqds(w, 18*time.Second, "publisher", publisher, "a", "b")

		// The isolated replica does not learn of the drain.
		w.Must(leader.Post("/producer/drain?node=a:4151"))
		time.Sleep(20 * time.Second)
		awaitNsqds(w, 0, "publisher", publisher, "b")
	})
}

func TestDiscoveryWithoutQuorum(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		a := startNsqdWithOrders(w, "a", c.TCPAddresses()...)
		consumer, publisher := startDiscovery(w, c)
		awaitNsqds(w, 2*time.Second, "publisher", publisher, "a")
		c[0].Kill()
		w.Partition(c[1])
		time.Sleep(10 * time.Second)

		startNsqdWithOrders(w, "b", c[1].TCPAddress())
		startNsqdWithOrders(w, "c", c[2].TCPAddress())
		a.Stop()
		awaitNsqds(w, 5*time.Second, "publisher", publisher, "b", "c")
		awaitNsqds(w, 3*time.Second, "consumer", consumer, "a", "b", "c")
		awaitNsqds(w, 50*time.Second, "consumer", consumer, "b", "c")
	})
}
