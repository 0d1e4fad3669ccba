package search

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/discovery"
	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	// failoverTime is how long the discovery package may take to give up on a replica and find another: twice its
	// default of Config.Silence.
	failoverTime = 5 * time.Second
	// overlayMemory is how long the package may rely on an overlay's response: its default of Config.PollInterval,
	// plus the jitter.
	overlayMemory = 16500 * time.Millisecond
	// subscriberLinger is short, so that the checks notice an nsqd that the stream has dropped by mistake.
	subscriberLinger = time.Second
)

// subscriber is a consumer that uses the discovery package. It implements discovery.Consumer, and is safe for
// concurrent use.
type subscriber struct {
	topic string
	// nodes holds the replicas whose addresses the consumer was given.
	nodes     []*node
	transport *http.Transport
	// modified is the index at which the topic last changed, and unchangedSince is when that index was first seen.
	modified       uint64
	unchangedSince time.Time
	// registrations holds when a registration for the topic may have been pending at a healthy replica.
	registrations []interval
	// listedUntil holds the last time at which a healthy replica may have listed each nsqd under the topic.
	listedUntil map[string]time.Time

	mu sync.Mutex
	// connected holds the broadcast addresses of the nsqds that the consumer was told to connect to.
	connected map[string]bool
	// overlays holds the requests whose responses were marked as overlays. The mark makes the package rely on a
	// response, but excuses nothing by itself; see mayRemember.
	overlays []interval
}

type interval struct{ began, ended time.Time }

func (a interval) overlaps(b interval) bool {
	return !a.began.After(b.ended) && !b.began.After(a.ended)
}

var errAlreadyConnected = errors.New("already connected")

// ConnectToNSQD implements discovery.Consumer.
func (s *subscriber) ConnectToNSQD(address string) error {
	if s.setConnected(address, true) {
		return errAlreadyConnected
	}
	return nil
}

// DisconnectFromNSQD implements discovery.Consumer.
func (s *subscriber) DisconnectFromNSQD(address string) error {
	s.setConnected(address, false)
	return nil
}

// RoundTrip implements http.RoundTripper.
func (s *subscriber) RoundTrip(request *http.Request) (*http.Response, error) {
	began := time.Now()
	response, err := s.transport.RoundTrip(request)
	if err == nil && response.Header.Get("X-Raftlookup-Overlay") != "" {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.overlays = append(s.overlays, interval{began, time.Now()})
	}
	return response, err
}

// noteCommand records a command that an nsqd has sent to a replica since the given time.
func (s *subscriber) noteCommand(d *nsqd, verb string, name entry, sent time.Time) {
	if verb == "IDENTIFY" || (verb == "REGISTER" && name.Topic == s.topic) {
		applied := time.Now().Add(atOnce)
		s.registrations = append(s.registrations, interval{sent, applied})
		s.listedUntil[d.name()] = applied.Add(monitorInterval)
	}
}

// mayRemember reports whether a response since the given time was rightly an overlay, and may have listed the nsqd.
// That takes a replica that is still on its view, or a pending registration while the nsqd was listed.
func (s *subscriber) mayRemember(d *nsqd, since time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.overlays, func(poll interval) bool {
		if poll.ended.Before(since) {
			return false
		}
		return slices.ContainsFunc(s.nodes, func(n *node) bool { return n.mayUseView(poll.began) }) ||
			(poll.began.Before(s.listedUntil[d.name()]) && slices.ContainsFunc(s.registrations, poll.overlaps))
	})
}

func (s *subscriber) setConnected(address string, connected bool) (before bool) {
	name, _, _ := strings.Cut(address, ":")
	s.mu.Lock()
	defer s.mu.Unlock()
	before = s.connected[name]
	s.connected[name] = connected
	return before
}

func (s *subscriber) isConnected(nsqd string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.connected[nsqd]
}

// startSubscriber starts a consumer with the addresses of the group's current machines.
func (g *group) startSubscriber() {
	s := &subscriber{
		topic:       pick(g.Rand, steadyTopic, topicNames[0]),
		listedUntil: make(map[string]time.Time),
		connected:   make(map[string]bool),
	}
	process := g.consumer.NewProcess()
	s.transport = &http.Transport{DialContext: process.DialContext}
	config := discovery.Config{
		Topic:            s.topic,
		AlreadyConnected: errAlreadyConnected,
		Client:           &http.Client{Transport: s},
		Linger:           subscriberLinger,
	}
	for _, n := range g.nodes {
		s.nodes = append(s.nodes, n)
		config.Addresses = append(config.Addresses, n.HTTPAddress())
	}
	finder, err := discovery.New(config)
	g.Must(err)
	g.subscriber = s
	g.Go(func(ctx context.Context) {
		defer process.Kill()
		defer s.transport.CloseIdleConnections()
		_ = finder.Run(ctx, s)
	})
}

// checkSubscriber checks that the subscriber has found each nsqd that a polling consumer would find at whichever
// lookupd it asks.
func (g *group) checkSubscriber() {
	s := g.subscriber
	if s == nil {
		return
	}
	for _, d := range g.runningNsqds() {
		e, since := entry{Topic: s.topic, Nsqd: d.name()}, time.Now().Add(-failoverTime)
		serving, owing := 0, 0
		for _, n := range s.nodes {
			if n.mayLeave || n.retired || g.comparedSince.After(since.Add(-soon)) {
				return
			}
			if n.servesSince(time.Now()) {
				serving++
			}
			if n.servesSince(since) && g.owes(n, e, since) {
				owing++
			}
		}
		if owing > 0 && owing == serving && !d.hung {
			g.verify(checkDiscovery, s.isConnected(d.name()),
				"the discovery package has not found %s, which all %d running nsqlookupds have listed since %s",
				e, serving, g.clock(since.Add(-soon)))
		}
	}
}

// checkSubscriberLeaves checks that the subscriber disconnects from each nsqd that a healthy cluster does not list,
// whether the nsqd has stopped, was tombstoned or has lost the topic.
func (g *group) checkSubscriberLeaves() {
	s, leader := g.subscriber, g.leader()
	if s == nil || leader == nil {
		return
	}
	registry := leader.inspection.Registry
	if modified := registry.Modified(fsm.WatchKey{Topic: s.topic}); modified != s.modified {
		s.modified, s.unchangedSince = modified, time.Now()
	}
	for _, d := range g.nsqds {
		if lists(d.detail(registry), s.topic) {
			s.listedUntil[d.name()] = latest(s.listedUntil[d.name()], time.Now().Add(monitorInterval+atOnce))
		}
	}
	since := time.Now().Add(-subscriberLinger - atOnce)
	knowsMember := slices.ContainsFunc(s.nodes, func(n *node) bool { return !n.retired })
	polled := since.Add(-overlayMemory)
	if !knowsMember || s.unchangedSince.After(since) || !g.isHealthy(polled) {
		return
	}
	for _, d := range g.nsqds {
		if !lists(d.detail(registry), s.topic) && !s.mayRemember(d, polled) {
			g.verify(checkDisconnects, !s.isConnected(d.name()),
				"the discovery package has not disconnected from %s, which %s has not listed under %s since %s",
				d.name(), leader, s.topic, g.clock(s.unchangedSince))
		}
	}
}
