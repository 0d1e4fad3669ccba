package bench

import (
	"context"
	"fmt"
	"time"
)

// stormTimeout is long enough for a storm of any size.
const stormTimeout = 10 * time.Minute

// starter starts the system to measure.
type starter func(context.Context) (*system, error)

func (b *bench) replicas(n int, flags ...string) starter {
	return func(ctx context.Context) (*system, error) { return b.raftlookupd(ctx, n, flags...) }
}

// stage is a system together with the nsqds connected to it.
type stage struct {
	*system
	fleet fleet
	// topics is the number of topics registered so far.
	topics int
}

// stage starts a system and connects nsqds to it. As a warm-up, each nsqd registers the number of
// topics given by the warm argument. Those topics stay registered.
func (b *bench) stage(ctx context.Context, start starter, nsqds, warm int) (*stage, error) {
	s, err := start(ctx)
	if err != nil {
		return nil, err
	}
	f, err := connect(ctx, s, nsqds)
	if err != nil {
		s.close()
		return nil, err
	}
	st := &stage{system: s, fleet: f}
	if err := st.fill(ctx, "warm", warm); err != nil {
		st.close()
		return nil, err
	}
	return st, nil
}

// close kills the servers before it disconnects the nsqds, so that no server spends time
// unregistering them.
func (s *stage) close() {
	s.system.close()
	s.fleet.close()
}

// fill makes each nsqd register the given number of topics, and waits until all replicas have
// applied them.
func (s *stage) fill(ctx context.Context, label string, topics int) error {
	if err := s.fleet.register(label, topics); err != nil {
		return err
	}
	s.topics += topics * len(s.fleet)
	return s.await(ctx, s.topics, stormTimeout)
}

// storm does the work of fill and returns its cost. It also returns the time until every nsqd had
// received its last OK, which may be before the replicas have applied the registrations.
func (s *stage) storm(ctx context.Context, label string, topics int) (c cost, answered time.Duration, err error) {
	s.fleet.resetCounters()
	m, err := startMeter(s.processes()...)
	if err != nil {
		return cost{}, 0, err
	}
	if err := s.fleet.register(label, topics); err != nil {
		return cost{}, 0, err
	}
	answered = time.Since(m.start)
	s.topics += topics * len(s.fleet)
	if err := s.await(ctx, s.topics, stormTimeout); err != nil {
		return cost{}, 0, err
	}
	c, err = m.stop()
	return c, answered, err
}

// registrations converts a number of REGISTER commands to the number of registrations that they
// create, and formats it.
func registrations(registers int) string { return digits(float64(2*registers)) + " registrations" }

// stormName describes the size of a storm for a row title.
func stormName(nsqds, topics int) string {
	return fmt.Sprintf("%s nsqds x %d topics x 1 channel", digits(float64(nsqds)), topics)
}
