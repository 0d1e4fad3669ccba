package discoverytest

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/discovery"
)

// publisher is a program that publishes five messages a second. scenario.mu guards its maps.
type publisher struct {
	*discovery.Publishers
	s           *scenario
	knownAt     time.Time
	publishedAt time.Time
	// firstList holds the addresses of the nsqds that the publisher began with.
	firstList []string
	// rand draws the deadlines of the calls.
	rand *rand.Rand
	// listedAt holds when each nsqd was last in the publisher's list.
	listedAt map[string]time.Time
	// obeyed holds, for each nsqd, the drain after which the publisher has dropped it.
	obeyed map[string]time.Time
}

func (s *scenario) startPublisher() {
	topic := []string{"orders", "orders", ""}[s.w.Rand.IntN(3)]
	s.note("start a publisher with Topic %q", topic)
	client := s.newClient()
	cfg := discovery.Config{Topic: topic, Addresses: []string{"balancer:4161"}, Client: client}
	if !s.isBalanced {
		cfg.Addresses = nil
		for _, replica := range s.c {
			cfg.Addresses = append(cfg.Addresses, replica.HTTPAddress())
		}
	}
	publishers, err := discovery.NewPublishers(cfg)
	s.w.Must(err)
	s.w.Go(func(ctx context.Context) {
		defer client.CloseIdleConnections()
		_ = publishers.Run(ctx)
	})
	p := &publisher{
		Publishers: publishers,
		s:          s,
		rand:       rand.New(rand.NewPCG(s.w.Rand.Uint64(), 0)),
		listedAt:   make(map[string]time.Time),
		obeyed:     make(map[string]time.Time),
	}
	s.w.Go(p.run)
}

// newClient returns a client that keeps its connections and gives up a dial after 5 s, as the package's
// own does. The balancer picks a healthy replica at random for each connection.
func (s *scenario) newClient() *http.Client {
	process := s.app.NewProcess()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if s.isBalanced {
			s.mu.Lock()
			address = s.backends[rand.IntN(len(s.backends))].HTTPAddress()
			s.mu.Unlock()
		}
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return process.DialContext(ctx, network, address)
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial}}
}

func (p *publisher) run(ctx context.Context) {
	started := time.Now()
	_ = p.Publish(ctx, func(string) error { return nil }) // It returns with the first list.
	p.s.mu.Lock()
	p.s.recordLapse(noFirstList, time.Now(), started, p.s.servingSince)
	p.s.mu.Unlock()
	p.knownAt, p.firstList = time.Now(), p.Addresses()
	// Publish can take seconds, so the list is checked separately. Each check rotates the order, so
	// with the same period, every call would go to the same one of two nsqds.
	p.s.w.Go(func(ctx context.Context) {
		for pause(ctx, 170*time.Millisecond) {
			p.checkList()
		}
	})
	for pause(ctx, 200*time.Millisecond) {
		p.publish(ctx)
	}
}

func (p *publisher) checkList() {
	addresses := p.Addresses()
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	for name, n := range p.s.nsqds {
		if slices.Contains(addresses, name+":4150") {
			p.listedAt[name] = time.Now()
			continue
		}
		p.obeyed[name] = n.drainedAt
		p.s.recordLapse(omitsLiveNsqd, time.Now(), n.offeredSince, latest(p.knownAt, p.listedAt[name]))
	}
}

func (p *publisher) publish(ctx context.Context) {
	p.s.mu.Lock()
	obeyed := maps.Clone(p.obeyed) // A drain that arrives during the call counts as a delay.
	p.s.mu.Unlock()
	called := time.Now()
	c, cancel := p.newCall(ctx)
	defer cancel()
	ranOutOfTime := false
	err := p.Publish(c.ctx, func(address string) error {
		c.checkArrival(address)
		hadTime := !c.isPastDeadline()
		err := p.send(address, obeyed)
		ranOutOfTime = ranOutOfTime || (hadTime && c.isPastDeadline())
		c.idleSince = time.Now()
		return err
	})
	if err == nil || ctx.Err() != nil {
		p.publishedAt = time.Now()
		return
	}
	if ranOutOfTime { // A silent nsqd took the time in which the call could have tried another.
		return
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	for _, n := range p.s.nsqds {
		p.s.recordLapse(failsToPublish, called, n.offeredSince, latest(p.knownAt, p.publishedAt))
	}
}

func (p *publisher) send(address string, obeyed map[string]time.Time) error {
	name, _, _ := strings.Cut(address, ":")
	p.s.mu.Lock()
	n := p.s.nsqds[name]
	isStopped, isSilent := n.isStopped, n.isSilent
	switch {
	case isStopped:
	case !obeyed[name].Equal(n.drainedAt):
		p.s.recordLapse(usesDrainedNsqd, time.Now(), n.drainedAt, p.knownAt, p.s.freshSince)
	case p.hasAlternativeTo(n):
		p.s.recordLapse(returnsToDrained, time.Now(), n.drainedAt)
	}
	p.s.mu.Unlock()
	if isSilent {
		time.Sleep(time.Second) // This is go-nsq's DialTimeout.
	}
	if isStopped {
		return errors.New("cannot connect")
	}
	n.Create("orders", "")
	return nil
}

// hasAlternativeTo reports whether the publisher lists a live nsqd that was already offered when n was
// drained. A later one may be known only from the same overlay, and be a last resort too.
func (p *publisher) hasAlternativeTo(n *nsqd) bool {
	return slices.ContainsFunc(p.Addresses(), func(address string) bool {
		name, _, _ := strings.Cut(address, ":")
		since := p.s.nsqds[name].offeredSince
		return !since.IsZero() && since.Before(n.drainedAt)
	})
}
