package peers

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// surveyTimeout bounds the wait for a survey. It is longer than probeTimeout, so that a survey is complete by then.
const surveyTimeout = 500 * time.Millisecond

// surveys lets requests share the survey in progress. However many there are, each replica is probed once at a time.
type surveys struct {
	wake chan struct{} // has a token when current has been requested and has not begun

	mu      sync.Mutex
	current *survey // requested and not complete; nil for none
}

func newSurveys() surveys { return surveys{wake: make(chan struct{}, 1)} }

// survey has the results of one survey so far.
type survey struct {
	done chan struct{} // closed when all replicas have been probed

	mu   sync.Mutex
	seen map[string]Seen
}

// do returns what the survey in progress has shown, or a new one if there is none. It blocks until
// the survey is complete, or the context ends. Then the result lacks the replicas that have not
// answered.
func (s *surveys) do(ctx context.Context) map[string]Seen {
	current := s.join()
	select {
	case <-current.done:
	case <-ctx.Done():
	}
	current.mu.Lock()
	defer current.mu.Unlock()
	return maps.Clone(current.seen)
}

func (s *surveys) join() *survey {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil {
		s.current = &survey{done: make(chan struct{}), seen: make(map[string]Seen)}
		s.wake <- struct{}{} // does not block: the token of the survey before was taken when that began
	}
	return s.current
}

// run makes the requested surveys, one after another, until the context ends.
func (s *surveys) run(ctx context.Context, list func() []string, probe func(ctx context.Context, id string) Seen) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		current := s.join()
		var probes sync.WaitGroup
		for _, id := range list() {
			probes.Go(func() {
				seen := probe(ctx, id)
				current.mu.Lock()
				defer current.mu.Unlock()
				current.seen[id] = seen
			})
		}
		probes.Wait()
		s.mu.Lock()
		s.current = nil
		s.mu.Unlock()
		close(current.done)
	}
}

// Run makes the surveys that Survey asks for, until the context ends.
func (d *FailureDetector) Run(ctx context.Context) error {
	d.surveys.run(ctx, d.Listed, d.Probe)
	return nil
}

// Survey probes all servers, and all other replicas that gossip hears. It blocks for surveyTimeout at most. What is known
// without a probe stands for the replicas that have not answered by then, or by the end of the context.
func (d *FailureDetector) Survey(ctx context.Context) map[string]Seen {
	ctx, cancel := context.WithTimeout(ctx, d.Table.ScaleTimeout(surveyTimeout))
	defer cancel()
	all := d.surveys.do(ctx)
	listed := d.Listed()
	d.heard.retain(listed)
	for _, id := range listed {
		seen, probed := all[id]
		if !probed {
			seen = Seen{Liveness: d.LivenessOf(id)}
		}
		if seen.Stats.ID == "" {
			seen.Last = d.heard.last(id)
			if !d.Table.results(id).isAbsent() {
				seen.Stats = d.heard.recent(id)
			}
		}
		all[id] = seen
	}
	return all
}

// StatsOf asks the replicas with the given ids for their Stats, all at the same time. The result has the ids of those
// that answered. StatsOf blocks until the last one has answered or failed to, at most for as long as one call takes.
func (d *FailureDetector) StatsOf(ctx context.Context, ids []string) map[string]Stats {
	return await.AnswersOf(ids, func(id string) (Stats, error) {
		if id == d.ID {
			return d.Local.Stats(), nil
		}
		return d.Asker.Stats(ctx, id)
	})
}
