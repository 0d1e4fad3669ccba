package bench

import (
	"context"
	"fmt"
)

// coldTrials is the number of times that /nodes is requested directly after a change.
const coldTrials = 10

// listings measures the routes that nsqadmin and similar tools call, on a large registry.
func (b *bench) listings(ctx context.Context) error {
	size := b.sizes
	paths := []string{"/topics", "/channels?topic=" + topicOf("storm", size.nsqds/2, size.topics/2), "/nodes"}
	stock, err := b.filled(ctx, b.nsqlookupd)
	if err != nil {
		return err
	}
	defer stock.close()
	ours, err := b.filled(ctx, b.replicas(1))
	if err != nil {
		return err
	}
	defer ours.close()
	name := " at " + registrations(size.nsqds*size.topics)
	for i, what := range []string{"/topics", "/channels", "/nodes"} {
		slow, clients := what == "/nodes", b.sizes.clients
		// nsqlookupd takes tens of seconds to respond to /nodes, so request it only once.
		if slow {
			clients = 1
		}
		theirs, err := b.list(ctx, stock, paths[i], clients, slow)
		if err != nil {
			return err
		}
		done := b.profile("listings", ours.system)
		mine, err := b.list(ctx, ours, paths[i], clients, false)
		if err != nil {
			return err
		}
		done()
		b.add(row{
			name:   fmt.Sprintf("%s%s, %s", what, name, count(clients, "client")),
			unit:   perSecond,
			theirs: theirs,
			ours:   mine,
			aim:    "at least 100x",
		})
		if slow {
			if err := b.cold(ctx, ours, what+name+", first request after a change", theirs); err != nil {
				return err
			}
		}
	}
	return nil
}

// count formats n followed by the given noun, in the singular or plural.
func count(n int, what string) string {
	if n == 1 {
		return "one " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// filled starts a system and loads it with the registrations of one registration storm.
func (b *bench) filled(ctx context.Context, start starter) (*stage, error) {
	st, err := b.stage(ctx, start, b.sizes.nsqds, 0)
	if err != nil {
		return nil, err
	}
	if err = st.fill(ctx, "storm", b.sizes.topics); err == nil {
		err = st.fleet.ping()
	}
	if err == nil {
		err = st.waitConverged(ctx)
	}
	if err != nil {
		st.close()
		return nil, err
	}
	return st, nil
}

// list measures the request rate for path. If the once argument is true, each client sends a single
// request.
func (b *bench) list(ctx context.Context, st *stage, path string, clients int, once bool) (figure, error) {
	f := figure{who: st.who}
	l := httpLoad{addresses: []string{st.servers[0].http}, clients: clients, request: always(path)}
	runs, d := b.sizes.runs, b.sizes.load/2
	if once {
		runs, d = 1, 0
	}
	for range runs {
		m, err := startMeter(st.processes()...)
		if err != nil {
			return f, err
		}
		a, err := l.runFor(ctx, d)
		if err != nil {
			return f, err
		}
		if a.failed > 0 {
			return f, fmt.Errorf("%s: %s: %d responses were not 200", st.who, path, a.failed)
		}
		c, err := m.stop()
		if err != nil {
			return f, err
		}
		f.values = append(f.values, a.rate())
		f.cost = f.cost.plus(c)
		f.note = inBytes.format(float64(a.bytes)/float64(a.count)) + " each"
	}
	return f, nil
}

// cold times /nodes directly after a change, when no response is cached.
func (b *bench) cold(ctx context.Context, st *stage, name string, stock figure) error {
	theirs, ours := figure{who: stock.who}, figure{who: st.who}
	for _, rate := range stock.values {
		theirs.values = append(theirs.values, 1/rate)
	}
	l := httpLoad{addresses: []string{st.servers[0].http}, clients: 1, request: always("/nodes")}
	for i := range coldTrials {
		if err := st.fleet[i%len(st.fleet)].register(topicOf("cold", i, 0), "channel"); err != nil {
			return err
		}
		st.topics++
		if err := st.await(ctx, st.topics, waitTimeout); err != nil {
			return err
		}
		a, err := l.runFor(ctx, 0)
		if err != nil {
			return err
		}
		ours.values = append(ours.values, a.took[0].Seconds())
	}
	b.add(row{
		name:   name,
		unit:   inSeconds,
		theirs: theirs,
		ours:   ours,
		aim:    "under 20 ms",
		limits: fmt.Sprintf("%d changes; nsqlookupd has no cache, so its value is that of the row above", coldTrials),
	})
	return nil
}
