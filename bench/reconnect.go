package bench

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// lookEvery is how often a consumer looks for the nsqds of a topic.
const lookEvery = 20 * time.Millisecond

// returned has the results of reconnect.
type returned struct {
	took    figure
	looks   int // lookups during that time
	missing int // lookups that lacked an nsqd, or were not answered
}

// reconnect measures nsqds whose lookupd was killed: all of them register the topics that they share again. nsqlookupd
// is restarted at once. Of three replicas, the other two take the nsqds.
func (b *bench) reconnect(ctx context.Context) error {
	theirs, ours := &returned{took: figure{who: nsqlookupd}}, &returned{took: figure{who: raftlookupd}}
	for range b.sizes.runs {
		if err := b.oneReconnect(ctx, b.nsqlookupd, theirs); err != nil {
			return err
		}
		if err := b.oneReconnect(ctx, b.replicas(3), ours); err != nil {
			return err
		}
	}
	b.add(row{
		name: fmt.Sprintf(
			"%s nsqds register %d shared topics of %d channels again after their lookupd was killed, until all have applied it",
			digits(float64(b.sizes.nsqds)), b.sizes.shared, sharedChannels),
		unit:   inSeconds,
		theirs: theirs.took,
		ours:   ours.took,
		aim:    "at most 0.77x, no lookup lacks an nsqd",
		limits: fmt.Sprintf("lookups meanwhile that lacked an nsqd: nsqlookupd %d of %d, raftlookupd %d of %d",
			theirs.missing, theirs.looks, ours.missing, ours.looks),
	})
	return nil
}

// sharedChannels is the number of channels of a shared topic.
const sharedChannels = 3

func (b *bench) oneReconnect(ctx context.Context, start starter, to *returned) error {
	s, err := start(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	killed, all := s.servers[0], s.servers
	s.servers = all[:1]
	first, err := connect(ctx, s, b.sizes.nsqds)
	if err != nil {
		return err
	}
	defer first.close()
	if err := first.registerShared(b.sizes.shared); err != nil {
		return err
	}
	s.servers = all
	if err := s.level(ctx); err != nil {
		return err
	}
	look, stop := context.WithCancel(ctx)
	defer stop()
	var consumer sync.WaitGroup
	at := all[len(all)-1]
	consumer.Go(func() { to.look(look, at, b.sizes.nsqds) })
	killed.Kill()
	if len(all) == 1 {
		err = killed.start(ctx)
	} else {
		s.servers = all[1:]
	}
	if err == nil {
		err = s.level(ctx) // an nsqd tries again until a replica takes it
	}
	if err != nil {
		return err
	}
	defer b.profile("reconnect", s)()
	m, err := startMeter(s.processes()...)
	if err != nil {
		return err
	}
	again, err := connect(ctx, s, b.sizes.nsqds)
	if err != nil {
		return err
	}
	defer again.close()
	if err := again.registerShared(b.sizes.shared); err != nil {
		return err
	}
	if err := s.level(ctx); err != nil {
		return err
	}
	used, err := m.stop()
	stop()
	consumer.Wait()
	to.took.values, to.took.cost = append(to.took.values, used.wall.Seconds()), to.took.cost.plus(used)
	return err
}

// registerShared makes each nsqd register the same topics, and then send a PING.
func (f fleet) registerShared(topics int) error {
	return f.each(func(_ int, n *nsqd) error {
		for t := range topics {
			for c := range sharedChannels {
				if err := n.register(topicOf("shared", 0, t), fmt.Sprintf("channel-%d", c)); err != nil {
					return err
				}
			}
		}
		return n.ping()
	})
}

// look looks up a topic until the context ends.
func (r *returned) look(ctx context.Context, at *lookupd, nsqds int) {
	for await.Sleep(ctx, lookEvery) {
		var found struct{ Producers []struct{} }
		err := at.get(ctx, lookupOf(topicOf("shared", 0, 0)), &found)
		if ctx.Err() != nil {
			return
		}
		r.looks++
		if err != nil || len(found.Producers) < nsqds {
			r.missing++
		}
	}
}
