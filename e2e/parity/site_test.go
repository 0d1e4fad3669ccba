package parity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

const (
	// stepTimeout covers the 30 s that an nsqd may take to reconnect, on a busy machine.
	stepTimeout = 75 * time.Second
	// pollEvery keeps the load of many parallel sites low.
	pollEvery = 250 * time.Millisecond
	// batch is the number of messages that publish sends to each nsqd.
	batch = 10
)

// channels are declared for every topic. An nsqd that fails to look them up gives a topic's first
// messages to whichever is subscribed first, so it takes two channels to see the loss.
var channels = []string{"billing", "audit"}

// site is one NSQ installation: three lookupds of either kind, with nsqds and consumers.
type site struct {
	name      string
	fleet     *fleet.Fleet
	lookupds  []*fleet.Replica
	hosts     []string // what clients are given: the lookupds, or a load balancer
	topics    []string // declared, each with both channels
	nsqds     []*nsqd
	consumers []*fleet.Consumer
	published int
}

// nsqd is a real nsqd, and the topics that it should be listed for.
type nsqd struct {
	*fleet.Nsqd
	topics map[string]bool
}

func newSite(name string, f *fleet.Fleet, lookupds []*fleet.Replica, topics []string) *site {
	s := &site{
		name:     name,
		fleet:    f,
		lookupds: lookupds,
		topics:   topics,
	}
	for _, l := range lookupds {
		s.hosts = append(s.hosts, l.IP)
	}
	return s
}

func running(p *netlab.Process) bool { return p != nil && !p.HasExited() }

// await polls check until it returns nil, and returns its last error after the limit.
func await(ctx context.Context, limit time.Duration, check func() error) error {
	_, err := fleet.Until(ctx, limit, func() error {
		err := check()
		if err != nil {
			_ = fleet.Hold(ctx, pollEvery)
		}
		return err
	})
	return err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *site) addresses(port string) []string {
	var all []string
	for _, host := range s.hosts {
		all = append(all, host+":"+port)
	}
	return all
}

// populate declares the topics, starts the consumers, and prepares nsqds without starting them.
func (s *site) populate(ctx context.Context, nsqds int) error {
	for i := range s.lookupds {
		if err := s.awaitLookupd(ctx, i); err != nil {
			return err
		}
	}
	for _, channel := range channels {
		for _, topic := range s.topics {
			if err := s.administer(ctx, "/channel/create?topic="+topic+"&channel="+channel); err != nil {
				return err
			}
		}
		c, err := s.fleet.NewConsumer(s.name+"-"+channel, channel, s.topics, s.addresses("4161"))
		if err != nil {
			return err
		}
		s.consumers = append(s.consumers, c)
	}
	for i := range nsqds {
		n, err := s.fleet.PrepareNsqd(fmt.Sprint(s.name, "-nsqd", i), s.addresses("4160")...)
		if err != nil {
			return err
		}
		s.nsqds = append(s.nsqds, &nsqd{Nsqd: n, topics: map[string]bool{}})
	}
	return nil
}

// administer sends a change to every lookupd, as nsqadmin does.
func (s *site) administer(ctx context.Context, path string) error {
	for _, l := range s.lookupds {
		if err := await(ctx, stepTimeout, func() error { return l.Post(ctx, path) }); err != nil {
			return err
		}
	}
	return nil
}

func (s *site) awaitLookupd(ctx context.Context, i int) error {
	return await(ctx, stepTimeout, func() error { return get(ctx, s.lookupds[i], "/topics", new(any)) })
}

func (s *site) stopLookupd(ctx context.Context, i int) error {
	_, err := s.lookupds[i].Process.Stop(ctx)
	return err
}

// restartLookupds restarts one lookupd after another, each as soon as the previous one serves.
func (s *site) restartLookupds(ctx context.Context) error {
	for i, l := range s.lookupds {
		if err := errors.Join(s.stopLookupd(ctx, i), l.Start(), s.awaitLookupd(ctx, i)); err != nil {
			return err
		}
	}
	return nil
}

// powerOff kills a lookupd and drops its machine's packets, so that no connection is closed or
// refused. The returned function brings the machine back.
func (s *site) powerOff(i int, otherClients ...*netlab.Node) (powerOn func() error, err error) {
	nodes := append(fleet.Nodes(s.lookupds...), otherClients...)
	for _, n := range s.nsqds {
		nodes = append(nodes, n.Node)
	}
	for _, c := range s.consumers {
		nodes = append(nodes, c.Node)
	}
	l := s.lookupds[i]
	heal, err := s.fleet.Lab.Cut(netlab.Around(l.Node, nodes...))
	l.Process.Kill()
	return func() error { return errors.Join(heal(), l.Start()) }, err
}

// startNsqd starts an nsqd, and waits until it is able to look up the channels of a new topic.
func (s *site) startNsqd(ctx context.Context, i int) error {
	n := s.nsqds[i]
	if err := n.Start(); err != nil {
		return err
	}
	return await(ctx, stepTimeout, func() error {
		// nsqd tries its lookupds in order, and uses none until it has tried them all.
		log := n.Process.Tail(100)
		last := "LOOKUPD(" + s.hosts[len(s.hosts)-1] + ":4160): peer info"
		if !strings.Contains(log, last) || !strings.Contains(log, "HTTP: listening") {
			return fmt.Errorf("%s has not connected to its lookupds", n.Name)
		}
		return nil
	})
}

// stopNsqd stops an nsqd once the consumers have had the chance to receive its messages.
func (s *site) stopNsqd(ctx context.Context, i int) error {
	if err := s.awaitDelivery(ctx, stepTimeout); err != nil {
		return err
	}
	_, err := s.nsqds[i].Process.Stop(ctx)
	return err
}

// publish sends a batch of messages to every running nsqd.
func (s *site) publish(ctx context.Context, topic string) error {
	for _, n := range s.nsqds {
		if !running(n.Process) {
			continue
		}
		n.topics[topic] = true
		for range batch {
			s.published++
			if err := n.Publish(ctx, topic, fmt.Sprint("m", s.published)); err != nil {
				return err
			}
		}
	}
	return nil
}

// delivered returns the number of distinct messages, summed over the channels.
func (s *site) delivered() (int, error) {
	total := 0
	for _, c := range s.consumers {
		messages, err := c.Messages()
		if err != nil {
			return 0, err
		}
		slices.Sort(messages)
		total += len(slices.Compact(messages))
	}
	return total, nil
}

// awaitDelivery waits until every channel has received every message.
func (s *site) awaitDelivery(ctx context.Context, limit time.Duration) error {
	return await(ctx, limit, func() error {
		got, err := s.delivered()
		if want := s.published * len(channels); err == nil && got != want {
			err = fmt.Errorf("%s: %d of %d messages were delivered", s.name, got, want)
		}
		return err
	})
}

// awaitNoFindings waits until no replica reports anything, not even a note.
func (s *site) awaitNoFindings(ctx context.Context) error {
	return await(ctx, stepTimeout, func() error {
		for _, l := range s.lookupds {
			var status struct{ Findings []struct{ Kind, What string } }
			if err := get(ctx, l, "/cluster/status", &status); err != nil {
				return err
			}
			if len(status.Findings) > 0 {
				return fmt.Errorf("%s reports %q", l.Name(), status.Findings)
			}
		}
		return nil
	})
}

func get(ctx context.Context, l *fleet.Replica, path string, into any) error {
	a, err := l.Get(ctx, path)
	if err != nil {
		return err
	}
	if a.Status != http.StatusOK {
		return fmt.Errorf("GET %s at %s: %d %s", path, l.Name(), a.Status, a.Body)
	}
	return json.Unmarshal(a.Body, into)
}
