package bench

import (
	"context"
	"slices"
)

// starter starts the system to measure.
type starter func(context.Context) (*system, error)

func (b *bench) replicas(n int, flags ...string) starter {
	return func(ctx context.Context) (*system, error) { return b.raftlookupd(ctx, n, flags...) }
}

// deploymentSize is the number of servers on each side of a comparison.
const deploymentSize = 3

// pair holds one value for each side of a comparison: nsqlookupd's first, then raftlookupd's.
type pair[T any] [2]T

// deployments returns three nsqlookupds and the recommended deployment that replaces them.
func (b *bench) deployments() pair[starter] {
	return pair[starter]{b.nsqlookupds(deploymentSize), b.replicas(deploymentSize)}
}

// stage is a system together with nsqds that are connected to all of its servers.
type stage struct {
	*system
	// fleets holds the connections to each server, in the order of the nsqds.
	fleets []fleet
}

func newStage(ctx context.Context, start starter, nsqds int) (*stage, error) {
	s, err := start(ctx)
	if err != nil {
		return nil, err
	}
	st := &stage{system: s}
	if err := st.connect(ctx, nsqds); err != nil {
		st.close()
		return nil, err
	}
	return st, nil
}

// connect connects the nsqds to a stage that has none yet.
func (s *stage) connect(ctx context.Context, nsqds int) error {
	for _, server := range s.servers {
		f, err := connect(ctx, nsqds, server)
		if err != nil {
			return err
		}
		s.fleets = append(s.fleets, f)
	}
	return nil
}

func (s *stage) connections() fleet { return slices.Concat(s.fleets...) }

// filledStage returns a stage whose nsqds have finished registering the workload.
func filledStage(ctx context.Context, start starter, w workload) (*stage, error) {
	st, err := newStage(ctx, start, w.nsqds)
	if err != nil {
		return nil, err
	}
	if err = w.send(st.fleets...); err == nil {
		err = st.connections().ping()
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

// withFilledStages runs measure while both deployments are up and hold the workload.
func (b *bench) withFilledStages(ctx context.Context, w workload, measure func(pair[*stage]) error) error {
	var stages pair[*stage]
	for side, start := range b.deployments() {
		st, err := filledStage(ctx, start, w)
		if err != nil {
			return err
		}
		defer st.close()
		stages[side] = st
	}
	return measure(stages)
}

// close kills the servers before it disconnects the nsqds, so that no server spends time
// unregistering them.
func (s *stage) close() {
	s.system.close()
	s.connections().close()
}
