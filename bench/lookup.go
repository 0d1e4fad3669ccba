package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
)

// lookupCase describes a registry and the lookups to measure against it.
type lookupCase struct {
	name  string
	nsqds int
	// topics is the number of topics that the register function creates.
	topics   int
	register func(f fleet) error
	// request returns the path of a client's nth request.
	request func(client, n int) string
	// example is the request whose response the constant server repeats.
	example string
	// unit is perSecond to count requests, or bytesPerSecond to count body bytes.
	unit unit
	// aims holds two performance targets. aims.stock is relative to nsqlookupd, and aims.floor is
	// relative to a server that sends a constant response. If aims.floor is empty, that comparison
	// is skipped.
	aims struct{ stock, floor string }
	// flags are passed to both programs.
	flags []string
}

const sharedTopics = 3

func (b *bench) lookupCases() []lookupCase {
	size := b.sizes
	shared := func(topics int) func(fleet) error {
		return func(f fleet) error {
			return f.each(func(_ int, n *nsqd) error {
				for t := range topics {
					if err := n.register(topicOf("shared", 0, t), "channel"); err != nil {
						return err
					}
				}
				return nil
			})
		}
	}
	one := lookupOf(topicOf("shared", 0, 0))
	producers := b.connections(size.producers)
	few := lookupCase{
		name:     "/lookup, 3 topics",
		nsqds:    sharedTopics,
		topics:   sharedTopics,
		register: shared(sharedTopics),
		request:  func(_, n int) string { return lookupOf(topicOf("shared", 0, n%sharedTopics)) },
		example:  one,
		unit:     perSecond,
	}
	few.aims.stock = "at least 1.2x"
	few.aims.floor = "at least 0.9x"
	many := lookupCase{
		name:     fmt.Sprintf("/lookup, %s topics", digits(float64(size.nsqds*size.topics))),
		nsqds:    size.nsqds,
		topics:   size.nsqds * size.topics,
		register: func(f fleet) error { return f.register("storm", size.topics) },
		request:  func(int, int) string { return lookupOf(topicOf("storm", rand.N(size.nsqds), rand.N(size.topics))) },
		example:  lookupOf(topicOf("storm", 0, 0)),
		unit:     perSecond,
	}
	many.aims.stock = "at least 100x"
	many.aims.floor = "at least 0.9x"
	wide := lookupCase{
		name:     fmt.Sprintf("/lookup, 1 topic with %s producers", digits(float64(producers))),
		nsqds:    producers,
		topics:   1,
		register: shared(1),
		request:  always(one),
		example:  one,
		unit:     bytesPerSecond,
	}
	wide.aims.stock = "at least 100x"
	wide.aims.floor = "at least 0.9x"
	logged := few
	logged.name = few.name + ", with the default request logging"
	logged.flags = []string{"-log-level=info"}
	logged.aims.stock = "at least 1x"
	logged.aims.floor = ""
	return []lookupCase{few, logged, many, wide}
}

func lookupOf(topic string) string { return "/lookup?topic=" + topic }

// lookup measures /lookup, the request that consumers poll.
func (b *bench) lookup(ctx context.Context) error {
	for _, c := range b.lookupCases() {
		theirs, err := b.lookupStock(ctx, c)
		if err != nil {
			return err
		}
		if err := b.lookupOurs(ctx, c, theirs); err != nil {
			return err
		}
	}
	return nil
}

// lookupStage starts a system and loads it with the registry of c.
func (b *bench) lookupStage(ctx context.Context, c lookupCase, start starter) (*stage, error) {
	st, err := b.stage(ctx, start, c.nsqds, 0)
	if err != nil {
		return nil, err
	}
	st.topics += c.topics
	if err = c.register(st.fleet); err == nil {
		err = st.fleet.ping()
	}
	if err == nil {
		err = st.await(ctx, st.topics, stormTimeout)
	}
	if err != nil {
		st.close()
		return nil, err
	}
	return st, nil
}

func (b *bench) lookupStock(ctx context.Context, c lookupCase) (figure, error) {
	f := figure{who: nsqlookupd}
	st, err := b.lookupStage(ctx, c, b.nsqlookupds(1, c.flags...))
	if err != nil {
		return f, err
	}
	defer st.close()
	for range b.sizes.runs {
		if err := b.measureRequests(ctx, st.system, c.request, c.unit, &f); err != nil {
			return f, err
		}
	}
	return f, nil
}

func (b *bench) lookupOurs(ctx context.Context, c lookupCase, theirs figure) error {
	st, err := b.lookupStage(ctx, c, b.replicas(1, c.flags...))
	if err != nil {
		return err
	}
	defer st.close()
	floor, err := b.startConstant(ctx, st.servers[0], c.example)
	if err != nil {
		return err
	}
	defer floor.close()
	ours, whole, body := figure{who: raftlookupd}, figure{who: constant}, figure{who: constant}
	defer b.profile("lookup", st.system)()
	for range b.sizes.runs {
		if err := b.measureRequests(ctx, st.system, c.request, c.unit, &ours); err != nil {
			return err
		}
		if err := b.measureRequests(ctx, floor, always(wholePath), c.unit, &whole); err != nil {
			return err
		}
		if err := b.measureRequests(ctx, floor, always(bodyPath), c.unit, &body); err != nil {
			return err
		}
	}
	b.add(row{name: c.name, unit: c.unit, theirs: theirs, ours: ours, aim: c.aims.stock})
	if c.aims.floor == "" {
		return nil
	}
	b.add(row{
		name:   c.name + ", vs. a constant response of the same bytes",
		unit:   c.unit,
		theirs: whole,
		ours:   ours,
		aim:    c.aims.floor,
		limits: "without the headers that only raftlookupd has: " + body.format(c.unit),
	})
	return nil
}

// measureRequests warms up the system, measures its request rate, and adds the result to the
// figure.
func (b *bench) measureRequests(
	ctx context.Context,
	s *system,
	request func(client, n int) string,
	u unit,
	to *figure,
) error {
	l := httpLoad{clients: b.sizes.clients, request: request, tls: s.tls}
	for _, server := range s.servers {
		l.addresses = append(l.addresses, server.http)
	}
	if _, err := l.runFor(ctx, b.sizes.load/10); err != nil {
		return err
	}
	m, err := startMeter(s.processes()...)
	if err != nil {
		return err
	}
	a, err := l.runFor(ctx, b.sizes.load)
	if err != nil {
		return err
	}
	c, err := m.stop()
	to.cost = to.cost.plus(c)
	switch u {
	case bytesPerSecond:
		to.values = append(to.values, float64(a.bytes)/a.wall.Seconds())
	default:
		to.values = append(to.values, a.rate())
	}
	if a.failed > 0 {
		return fmt.Errorf("%s: %d of %d responses were not 200", s.who, a.failed, a.count)
	}
	return err
}
