package bench

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// usage is the memory and the CPU time that a server has used so far.
type usage struct {
	// memory is in bytes.
	memory float64
	cpu    time.Duration
}

// scaling measures the cost of one nsqd, one topic and one REGISTER on each kind of replica. It
// also measures how long a new replica takes to join. docs/scaling.md is based on these figures.
func (b *bench) scaling(ctx context.Context) error {
	theirs, err := b.oneScaling(ctx, b.nsqlookupd)
	if err != nil {
		return err
	}
	ours, err := b.oneScaling(ctx, b.withReader)
	if err != nil {
		return err
	}
	for i, what := range []struct {
		name string
		unit unit
	}{{"memory of an nsqd without topics", inBytes}, {"memory of a topic with one channel", inBytes},
		{"CPU time of a REGISTER", inSeconds}} {
		b.add(row{
			name:   "scaling: " + what.name + ", on the nsqd's replica",
			unit:   what.unit,
			aim:    "–",
			theirs: figure{who: nsqlookupd, values: []float64{theirs.costs[0][i]}},
			ours:   figure{who: raftlookupd, values: []float64{ours.costs[0][i]}},
			limits: ours.others(i, what.unit),
		})
	}
	b.add(row{
		name: fmt.Sprintf("scaling: a new replica joins a cluster with %s, until it is ready",
			registrations(b.sizes.nsqds*b.sizes.topics)),
		unit:   inSeconds,
		aim:    "–",
		theirs: figure{who: nsqlookupd},
		ours:   figure{who: raftlookupd, values: []float64{ours.join.Seconds()}},
	})
	return nil
}

// scalingResult holds each server's marginal cost of an nsqd, a topic and a REGISTER.
type scalingResult struct {
	// kinds names the role of each server. The nsqds are connected to the first one.
	kinds []string
	costs [][3]float64
	join  time.Duration
}

// others formats the selected cost for every server except the first. The first server is the one
// that the nsqds are connected to.
func (s scalingResult) others(cost int, u unit) string {
	var all []string
	for i, kind := range s.kinds[1:] {
		all = append(all, kind+" "+u.format(s.costs[i+1][cost]))
	}
	return strings.Join(all, ", ")
}

func (b *bench) oneScaling(ctx context.Context, start starter) (r scalingResult, err error) {
	s, err := start(ctx)
	if err != nil {
		return r, err
	}
	defer s.close()
	all := s.servers
	if s.who == raftlookupd {
		if all, err = s.byKind(ctx); err != nil {
			return r, err
		}
	}
	r.kinds = []string{"", "leader", "follower", "reader"}[:len(all)]
	empty, err := b.settled(ctx, all)
	if err != nil {
		return r, err
	}
	f, err := connect(ctx, &system{who: s.who, servers: all[:1]}, b.sizes.nsqds)
	if err != nil {
		return r, err
	}
	defer f.close()
	connected, err := b.settled(ctx, all)
	if err != nil {
		return r, err
	}
	if err := f.register("storm", b.sizes.topics); err != nil {
		return r, err
	}
	registers := b.sizes.nsqds * b.sizes.topics
	if err := s.await(ctx, registers, stormTimeout); err != nil {
		return r, err
	}
	filled, err := b.settled(ctx, all)
	if err != nil {
		return r, err
	}
	for i := range all {
		r.costs = append(r.costs, [3]float64{(connected[i].memory - empty[i].memory) / float64(b.sizes.nsqds),
			(filled[i].memory - connected[i].memory) / float64(registers),
			(filled[i].cpu - connected[i].cpu).Seconds() / float64(registers)})
	}
	if s.who == raftlookupd {
		r.join, err = b.timeJoin(ctx, s, registers)
	}
	return r, err
}

// settled waits for the servers to become idle and returns their resource usage.
func (b *bench) settled(ctx context.Context, servers []*lookupd) ([]usage, error) {
	await.Sleep(ctx, b.sizes.settle)
	all := make([]usage, len(servers))
	for i, l := range servers {
		memory, err := l.resident()
		if err != nil {
			return nil, err
		}
		if all[i].cpu, err = l.cpu(); err != nil {
			return nil, err
		}
		all[i].memory = memory.all - memory.file
	}
	return all, nil
}

// withReader starts three voters and one reader.
func (b *bench) withReader(ctx context.Context) (*system, error) {
	s, err := b.raftlookupd(ctx, 3)
	if err != nil {
		return nil, err
	}
	if _, err := b.addReader(ctx, s); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// addReader starts one more reader and waits until it is ready.
func (b *bench) addReader(ctx context.Context, s *system) (*lookupd, error) {
	l, _, err := b.newReplica(s, len(s.servers)+1)
	if err != nil {
		return nil, err
	}
	l.args = append(l.args, "-reader", "-join="+s.gossip)
	s.servers = append(s.servers, l)
	if err := l.start(ctx); err != nil {
		return nil, err
	}
	return l, until(ctx, pollInterval, waitTimeout, l.checkReady)
}

// timeJoin adds a reader and returns how long it takes to catch up with the given number of topics.
func (b *bench) timeJoin(ctx context.Context, s *system, topics int) (time.Duration, error) {
	start := time.Now()
	if _, err := b.addReader(ctx, s); err != nil {
		return 0, err
	}
	if err := s.await(ctx, topics, waitTimeout); err != nil {
		return 0, err
	}
	return time.Since(start), nil
}

// byKind returns a follower, the leader, the other follower and the reader, in that order.
func (s *system) byKind(ctx context.Context) ([]*lookupd, error) {
	leader, others, err := s.roles(ctx)
	if err != nil {
		return nil, err
	}
	return []*lookupd{others[0], leader, others[1], others[2]}, nil
}
