package bench

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// idleFigures holds the cost of idle connections.
type idleFigures struct {
	// memory is the memory per connection.
	memory figure
	// cpu is the CPU use, in percent of one core.
	cpu figure
	// entries is the growth of the Raft log.
	entries figure
}

// idle measures the cost of many nsqds that send nothing but PINGs.
func (b *bench) idle(ctx context.Context) error {
	n := b.connections(b.sizes.idle)
	stock, err := b.oneIdle(ctx, b.nsqlookupd, nsqlookupd, n)
	if err != nil {
		return err
	}
	ours, err := b.oneIdle(ctx, b.replicas(1), raftlookupd, n)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%s idle connections with a PING every %v, one replica: ", digits(float64(n)), b.sizes.idlePing)
	during := fmt.Sprintf("over %v", b.sizes.idleFor)
	b.add(row{
		name:   name + "memory (RSS) per connection",
		unit:   inBytes,
		theirs: stock.memory,
		ours:   ours.memory,
		aim:    "at most 1x",
	})
	b.add(row{
		name:   name + "CPU, in percent of one core",
		unit:   inPercent,
		theirs: stock.cpu,
		ours:   ours.cpu,
		aim:    "at most 1.2x",
		limits: during,
	})
	b.add(row{
		name:   name + "log entries",
		unit:   inNumbers,
		theirs: stock.entries,
		ours:   ours.entries,
		aim:    "1 in 30s",
		limits: during + "; an idle leader commits a checkpoint every 30s",
	})
	return nil
}

func (b *bench) oneIdle(ctx context.Context, start starter, who string, n int) (idleFigures, error) {
	f := idleFigures{figure{who: who}, figure{who: who}, figure{who: who}}
	warm, err := b.stage(ctx, start, min(n, 10), 1)
	if err != nil {
		return f, err
	}
	defer warm.close()
	s := warm.system
	before, err := s.largest()
	if err != nil {
		return f, err
	}
	connected, err := connect(ctx, s, n)
	if err != nil {
		return f, err
	}
	defer connected.close()
	// Deferred calls run in reverse, so this call kills the servers before the nsqds disconnect.
	defer s.close()
	if err := connected.ping(); err != nil {
		return f, err
	}
	ctx, stop := context.WithCancel(ctx)
	pinging := make(chan error, 1)
	go func() {
		pinging <- connected.each(func(_ int, n *nsqd) error { return n.pingLoop(ctx, b.sizes.idlePing) })
	}()
	err = b.watchIdle(ctx, s, &f)
	stop()
	if err := errors.Join(err, <-pinging); err != nil {
		return f, err
	}
	after, err := s.largest()
	f.memory.values = []float64{(after.all - before.all) / float64(n)}
	f.memory.note = inBytes.format(after.all) + " in all"
	return f, err
}

// watchIdle measures CPU use and log growth during a period in which only PINGs arrive.
func (b *bench) watchIdle(ctx context.Context, s *system, f *idleFigures) error {
	if err := s.waitConverged(ctx); err != nil {
		return err
	}
	await.Sleep(ctx, b.sizes.settle)
	before, err := applied(ctx, s)
	if err != nil {
		return err
	}
	defer b.profile("idle", s)()
	m, err := startMeter(s.processes()...)
	if err != nil {
		return err
	}
	await.Sleep(ctx, b.sizes.idleFor)
	c, err := m.stop()
	if err != nil {
		return err
	}
	after, err := applied(ctx, s)
	f.cpu.values = []float64{100 * c.servers.Seconds() / c.wall.Seconds()}
	f.cpu.cost = c
	if s.who == raftlookupd {
		f.entries.values = []float64{float64(after - before)}
	}
	return err
}

// applied returns the first replica's applied index, or 0 for nsqlookupd.
func applied(ctx context.Context, s *system) (uint64, error) {
	if s.who != raftlookupd {
		return 0, nil
	}
	is, err := s.servers[0].status(ctx)
	return is.AppliedIndex, err
}
