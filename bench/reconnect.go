package bench

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// consumerInterval is how often the simulated consumer polls /lookup.
const consumerInterval = 20 * time.Millisecond

// reconnectResult holds one program's results in the reconnect benchmark.
type reconnectResult struct {
	took figure
	// lookups is the number of lookups during the reconnect.
	lookups int
	// missing is the number of lookups that failed or did not list every nsqd.
	missing int
}

// reconnect kills the lookupd that all nsqds are connected to, and measures how long the nsqds take
// to register their shared topics again. A killed nsqlookupd is restarted immediately. With three
// replicas, the nsqds move to the other two.
func (b *bench) reconnect(ctx context.Context) error {
	theirs, ours := &reconnectResult{took: figure{who: nsqlookupd}}, &reconnectResult{took: figure{who: raftlookupd}}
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
			"%s nsqds register %d shared topics of %d channels again after their lookupd is killed, until applied "+
				"everywhere",
			digits(float64(b.sizes.nsqds)), b.sizes.shared, sharedChannels),
		unit:   inSeconds,
		theirs: theirs.took,
		ours:   ours.took,
		aim:    "at most 0.77x, no lookup lacks an nsqd",
		limits: fmt.Sprintf("concurrent lookups that lacked an nsqd: nsqlookupd %d of %d, raftlookupd %d of %d",
			theirs.missing, theirs.lookups, ours.missing, ours.lookups),
	})
	return nil
}

// sharedChannels is the number of channels in each shared topic.
const sharedChannels = 3

func (b *bench) oneReconnect(ctx context.Context, start starter, to *reconnectResult) error {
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
	if err := s.waitConverged(ctx); err != nil {
		return err
	}
	look, stop := context.WithCancel(ctx)
	defer stop()
	var consumer sync.WaitGroup
	at := all[len(all)-1]
	consumer.Go(func() { to.pollLookup(look, at, b.sizes.nsqds) })
	killed.Kill()
	if len(all) == 1 {
		err = killed.start(ctx)
	} else {
		s.servers = all[1:]
	}
	if err == nil {
		// A real nsqd would retry until a server accepts it, so wait until the servers are ready.
		err = s.waitConverged(ctx)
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
	if err := s.waitConverged(ctx); err != nil {
		return err
	}
	used, err := m.stop()
	stop()
	consumer.Wait()
	to.took.values = append(to.took.values, used.wall.Seconds())
	to.took.cost = to.took.cost.plus(used)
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

// pollLookup looks up a shared topic until ctx is canceled, and counts incomplete responses.
func (r *reconnectResult) pollLookup(ctx context.Context, at *lookupd, nsqds int) {
	for await.Sleep(ctx, consumerInterval) {
		var found struct{ Producers []struct{} }
		err := at.get(ctx, lookupOf(topicOf("shared", 0, 0)), &found)
		if ctx.Err() != nil {
			return
		}
		r.lookups++
		if err != nil || len(found.Producers) < nsqds {
			r.missing++
		}
	}
}
