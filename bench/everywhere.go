package bench

import (
	"context"
	"fmt"
	"strings"
)

// pattern is a sequence of commands with which nsqd registers a topic that has one channel. There
// are two patterns (nsqio/nsq, nsqd/lookup.go). For a new topic, nsqd registers the topic and then
// the channel. After a reconnect, nsqd registers only the channel.
type pattern struct {
	name string
	send func(peers []*nsqd, topic func(int) string, topics int) error
}

func patterns() []pattern {
	const channel = "channel"
	return []pattern{
		{"register", func(peers []*nsqd, topic func(int) string, topics int) error {
			for t := range topics {
				for _, name := range []string{"", channel} {
					for _, p := range peers {
						if err := p.register(topic(t), name); err != nil {
							return err
						}
					}
				}
			}
			return nil
		}},
		{"re-register", func(peers []*nsqd, topic func(int) string, topics int) error {
			for _, p := range peers {
				for t := range topics {
					if err := p.register(topic(t), channel); err != nil {
						return err
					}
				}
			}
			return nil
		}},
	}
}

// everywhere measures how long it takes until each of three lookupds knows all nsqds and their
// topics. nsqlookupd instances share nothing, so an nsqd has to register with all three.
func (b *bench) everywhere(ctx context.Context) error {
	for _, w := range patterns() {
		theirs, ours, all := figure{who: nsqlookupd}, figure{who: raftlookupd}, figure{who: raftlookupd}
		for range b.sizes.runs {
			for _, m := range []struct {
				start starter
				// peers is the number of lookupds that each nsqd connects to.
				peers int
				to    *figure
			}{{b.nsqlookupds(3), 3, &theirs}, {b.replicas(3), 1, &ours}, {b.replicas(3), 3, &all}} {
				if err := b.knownEverywhere(ctx, w, m.start, m.peers, m.to); err != nil {
					return err
				}
			}
		}
		name := fmt.Sprintf("%s nsqds %s %d topics each, until all 3 lookupds list them; nsqds connect to ",
			digits(float64(b.sizes.nsqds)), w.name, b.sizes.topics)
		b.add(row{name: name + "one replica", unit: perSecond, theirs: theirs, ours: ours, aim: "at least 2.5x"})
		b.add(row{name: name + "all three replicas", unit: perSecond, theirs: theirs, ours: all, aim: "–"})
	}
	return nil
}

func (b *bench) knownEverywhere(ctx context.Context, w pattern, start starter, peers int, to *figure) error {
	s, err := start(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	fleets := make([]fleet, peers)
	for i := range fleets {
		at := *s
		if peers > 1 {
			at.servers = s.servers[i : i+1]
		}
		if fleets[i], err = connect(ctx, &at, b.sizes.nsqds); err != nil {
			return err
		}
		defer fleets[i].close()
	}
	register := func(label string, topics int) error {
		err := concurrently(b.sizes.nsqds, func(i int) error {
			var all []*nsqd
			for _, f := range fleets {
				all = append(all, f[i])
			}
			return w.send(all, func(t int) string { return topicOf(label, i, t) }, topics)
		})
		if err != nil {
			return err
		}
		return s.await(ctx, topics*b.sizes.nsqds, stormTimeout)
	}
	if err := register("warm", stormWarm); err != nil {
		return err
	}
	defer b.profile("everywhere-"+strings.ReplaceAll(w.name, " ", "-"), s)()
	m, err := startMeter(s.processes()...)
	if err != nil {
		return err
	}
	if err := register("known", b.sizes.topics); err != nil {
		return err
	}
	c, err := m.stop()
	to.values = append(to.values, float64(b.sizes.nsqds*b.sizes.topics)/c.wall.Seconds())
	to.cost = to.cost.plus(c)
	return err
}
