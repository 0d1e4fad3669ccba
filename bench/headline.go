package bench

import (
	"context"
	"fmt"
)

// The headline subject measures the recommended deployment: three replicas in place of three
// nsqlookupds, with every nsqd connected to all three.

// recommended starts the replicas of that deployment.
func (b *bench) recommended() starter { return b.replicas(3, "-without-quorum=overlay") }

// workload is what each nsqd registers on each of its connections.
type workload struct {
	name             string
	topics, channels int
	// shared makes all nsqds use the same topic names.
	shared bool
}

func (w workload) register(i int, n *nsqd) error {
	if w.shared {
		i = 0
	}
	channels := make([]string, w.channels)
	for c := range channels {
		channels[c] = fmt.Sprint("channel", c)
	}
	for t := range w.topics {
		topic := topicOf("topic", i, t)
		for _, channel := range channels {
			if err := n.register(topic, channel); err != nil {
				return err
			}
		}
	}
	return nil
}

// connectToAll starts a system and connects each nsqd to every server. In the returned stage,
// fleet[i] is a connection of nsqd number i%nsqds.
func connectToAll(ctx context.Context, start starter, nsqds int) (*stage, error) {
	s, err := start(ctx)
	if err != nil {
		return nil, err
	}
	st := &stage{system: s}
	for i := range s.servers {
		f, err := connect(ctx, &system{servers: s.servers[i : i+1]}, nsqds)
		if err != nil {
			st.close()
			return nil, err
		}
		st.fleet = append(st.fleet, f...)
	}
	return st, nil
}

// registerWithAll runs a workload concurrently on all connections that connectToAll has opened, and
// waits until every server has applied every registration.
func (s *stage) registerWithAll(ctx context.Context, w workload) error {
	nsqds := len(s.fleet) / len(s.servers)
	if err := s.fleet.each(func(i int, n *nsqd) error { return w.register(i%nsqds, n) }); err != nil {
		return err
	}
	return s.waitConverged(ctx)
}

// stormFigures holds one program's results for one workload.
type stormFigures struct {
	rate, elapsed, cpu, memory figure
}

func newStormFigures(who string) *stormFigures {
	f := figure{who: who}
	return &stormFigures{rate: f, elapsed: f, cpu: f, memory: f}
}

// measureStorm runs a workload once on a fresh system and adds the results to f.
func (b *bench) measureStorm(ctx context.Context, start starter, w workload, f *stormFigures) error {
	st, err := connectToAll(ctx, start, b.sizes.nsqds)
	if err != nil {
		return err
	}
	defer st.close()
	defer b.profile("headline", st.system)()
	m, err := startMeter(st.processes()...)
	if err != nil {
		return err
	}
	if err := st.registerWithAll(ctx, w); err != nil {
		return err
	}
	c, err := m.stop()
	if err != nil {
		return err
	}
	var anonymous float64
	for _, p := range st.processes() {
		r, err := p.resident()
		if err != nil {
			return err
		}
		anonymous += r.all - r.file
	}
	f.rate.values = append(f.rate.values, float64(len(st.fleet)*w.topics*w.channels)/c.wall.Seconds())
	f.rate.cost = f.rate.cost.plus(c)
	f.elapsed.values = append(f.elapsed.values, c.wall.Seconds())
	f.cpu.values = append(f.cpu.values, c.servers.Seconds())
	f.memory.values = append(f.memory.values, anonymous)
	return nil
}

func (b *bench) headline(ctx context.Context) error {
	own := workload{
		name:     fmt.Sprintf("%d topics of their own", b.sizes.topics),
		topics:   b.sizes.topics,
		channels: 1,
	}
	shared := workload{
		name:     fmt.Sprintf("%d shared topics with 3 channels", b.sizes.common),
		topics:   b.sizes.common,
		channels: 3,
		shared:   true,
	}
	grown := own
	grown.topics *= b.sizes.grown

	// Each round runs every workload once, and runs that are compared with each other are adjacent.
	// Drift in the machine's speed then affects both sides of a ratio.
	theirsOwn, oursOwn := newStormFigures(nsqlookupd), newStormFigures(raftlookupd)
	theirsShared, oursShared := newStormFigures(nsqlookupd), newStormFigures(raftlookupd)
	oursGrown := newStormFigures(raftlookupd)
	for range b.sizes.runs {
		for _, run := range []struct {
			start    starter
			workload workload
			to       *stormFigures
		}{
			{b.nsqlookupds(3), shared, theirsShared},
			{b.recommended(), shared, oursShared},
			{b.nsqlookupds(3), own, theirsOwn},
			{b.recommended(), own, oursOwn},
			{b.recommended(), grown, oursGrown},
		} {
			if err := b.measureStorm(ctx, run.start, run.workload, run.to); err != nil {
				return err
			}
		}
	}
	b.addStorm(own, theirsOwn, oursOwn, "at most 0.9x")
	b.addStorm(shared, theirsShared, oursShared, "at most 1x")
	base := oursOwn.elapsed
	base.who = "raftlookupd at the base size"
	b.add(row{
		name:   fmt.Sprintf("3 replicas: time to register %d times as many topics with all three", b.sizes.grown),
		unit:   inSeconds,
		theirs: base,
		ours:   oursGrown.elapsed,
		aim:    "at most 12x",
	})
	return b.headlineLookup(ctx)
}

// addStorm adds the rows for one workload.
func (b *bench) addStorm(w workload, theirs, ours *stormFigures, memoryAim string) {
	name := fmt.Sprintf("3 vs. 3: %s nsqds register %s with all three, ", digits(float64(b.sizes.nsqds)), w.name)
	b.add(row{name: name + "REGISTERs", unit: perSecond, theirs: theirs.rate, ours: ours.rate, aim: "at least 1x"})
	b.add(row{name: name + "server CPU time", unit: inSeconds, theirs: theirs.cpu, ours: ours.cpu, aim: "at most 1x"})
	b.add(row{name: name + "anonymous RSS", unit: inBytes, theirs: theirs.memory, ours: ours.memory, aim: memoryAim})
}

// lookupTurns is how often the programs take turns within one run of headlineLookup. Their speeds
// differ by less than the machine's speed varies from one turn to the next.
const lookupTurns = 3

// headlineLookup measures /lookup in a small registry, with the clients spread over all three
// servers. The programs take turns, so that drift in the machine's speed affects both.
func (b *bench) headlineLookup(ctx context.Context) error {
	w := workload{topics: sharedTopics, channels: 1, shared: true}
	request := func(_, n int) string { return lookupOf(topicOf("topic", 0, n%w.topics)) }
	figures := []figure{{who: nsqlookupd}, {who: raftlookupd}}
	var stages []*stage
	for _, start := range []starter{b.nsqlookupds(3), b.recommended()} {
		st, err := connectToAll(ctx, start, sharedTopics)
		if err != nil {
			return err
		}
		defer st.close()
		if err := st.registerWithAll(ctx, w); err != nil {
			return err
		}
		stages = append(stages, st)
	}
	for range b.sizes.runs {
		turns := make([]figure, len(stages))
		for range lookupTurns {
			for i, st := range stages {
				if err := b.measureRequests(ctx, st.system, request, perSecond, &turns[i]); err != nil {
					return err
				}
			}
		}
		for i, f := range turns {
			figures[i].values = append(figures[i].values, median(f.values))
			figures[i].cost = figures[i].cost.plus(f.cost)
		}
	}
	b.add(row{
		name:   fmt.Sprintf("3 vs. 3: /lookup, %d topics", w.topics),
		unit:   perSecond,
		theirs: figures[0],
		ours:   figures[1],
		aim:    "at least 1x",
	})
	return nil
}
