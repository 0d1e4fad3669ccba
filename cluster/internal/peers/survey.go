package peers

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// surveyTimeout bounds the wait for a survey. It exceeds probeTimeout, so that a survey normally
// completes in time.
const surveyTimeout = 500 * time.Millisecond

// surveys lets concurrent callers share one survey, so that each replica has at most one probe in
// flight.
type surveys struct {
	// wake is signaled when a survey has been requested but has not started.
	wake chan struct{}

	mu sync.Mutex
	// current is the survey that is requested or running, or nil.
	current *survey
}

func newSurveys() surveys { return surveys{wake: make(chan struct{}, 1)} }

// survey collects the results of probing all replicas once.
type survey struct {
	// done is closed when all probes have returned.
	done chan struct{}

	mu   sync.Mutex
	seen map[string]Seen
}

// joinOrStart joins the current survey, or starts one, and returns its results. If ctx is canceled
// first, the results lack the replicas whose probes are still running.
func (s *surveys) joinOrStart(ctx context.Context) map[string]Seen {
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
		// This send cannot block, because the previous survey has drained the channel.
		s.wake <- struct{}{}
	}
	return s.current
}

// run executes the requested surveys one at a time, until ctx is canceled.
func (s *surveys) run(ctx context.Context, list func() []string, probe func(ctx context.Context, id string) Seen) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		current := s.join()
		await.Each(list(), func(id string) {
			seen := probe(ctx, id)
			current.mu.Lock()
			defer current.mu.Unlock()
			current.seen[id] = seen
		})
		s.mu.Lock()
		s.current = nil
		s.mu.Unlock()
		close(current.done)
	}
}

// Run executes the surveys that Survey requests, until ctx is canceled.
func (d *FailureDetector) Run(ctx context.Context) error {
	d.surveys.run(ctx, d.Listed, d.Probe)
	return nil
}

// Survey probes all listed replicas, and blocks for surveyTimeout at most. If a probe is still
// running when the timeout expires or ctx is canceled, Survey reports what was already known about
// that replica.
func (d *FailureDetector) Survey(ctx context.Context) map[string]Seen {
	ctx, cancel := context.WithTimeout(ctx, d.Table.ScaleTimeout(surveyTimeout))
	defer cancel()
	all := d.surveys.joinOrStart(ctx)
	listed := d.Listed()
	d.statsCache.retain(listed)
	for _, id := range listed {
		seen, probed := all[id]
		if !probed {
			seen = Seen{Liveness: d.LivenessOf(id)}
		}
		if seen.Stats.ID == "" {
			seen.Last = d.statsCache.last(id)
			calls := d.Table.results(id)
			if !calls.isAbsent() {
				seen.Stats = d.statsCache.recent(id)
			}
			if calls.failingSince.IsZero() {
				seen.Overdue = probed && d.missedProbe(calls)
			} else {
				seen.Overdue = !d.statsCache.relayedContactSince(id, calls.failingSince)
			}
		}
		all[id] = seen
	}
	return all
}

// missedProbe reports whether a replica has been silent for as long as a probe waits. That does not follow from
// callResults.failingSince, because Table.Failed ignores a probe's timeout on a long link. The result is false if
// the link is so long that a live replica would often miss a probe too.
func (d *FailureDetector) missedProbe(calls callResults) bool {
	timeout := d.Table.ScaleTimeout(probeTimeout)
	return time.Since(calls.lastContact) >= timeout && 2*calls.trips.smallest() <= timeout
}

// StatsOf requests the Stats of the given replicas concurrently, and returns the responses by ID.
// It blocks until every call has returned.
func (d *FailureDetector) StatsOf(ctx context.Context, ids []string) map[string]Stats {
	return await.Gather(ids, func(id string) (Stats, error) {
		if id == d.ID {
			return d.Local.Stats(), nil
		}
		return d.Asker.Stats(ctx, id)
	})
}
