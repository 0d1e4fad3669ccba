package httpapi

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// outdatedPeriod is how often a server checks whether its replica is out of date. It is shorter than
// the time that a load balancer takes to notice.
const outdatedPeriod = 500 * time.Millisecond

// outdatedState records whether the replica is out of date, which means that it fails its health checks.
type outdatedState struct {
	checking sync.Mutex
	// signal is closed when the replica falls out of date, and replaced when it recovers.
	signal atomic.Pointer[chan struct{}]
}

func (o *outdatedState) reset() {
	signal := make(chan struct{})
	o.signal.Store(&signal)
}

// load reports whether the replica is out of date. If it is not, load also returns the channel that
// is closed when that changes.
func (o *outdatedState) load() (outdated bool, signal chan struct{}) {
	signal = *o.signal.Load()
	select {
	case <-signal:
		return true, nil
	default:
		return false, signal
	}
}

// startOutdatedChecks calls checkOutdated now, and then periodically until stop is called.
func (s *Server) startOutdatedChecks() (stop func()) {
	s.checkOutdated()
	ctx, cancel := context.WithCancel(context.Background())
	var checks sync.WaitGroup
	checks.Go(func() { await.Tick(ctx, outdatedPeriod, func(time.Duration) { s.checkOutdated() }) })
	return func() {
		cancel()
		checks.Wait()
	}
}

// checkOutdated turns keep-alives off while the replica is out of date. A TCP load balancer chooses a
// replica only for a new connection, and go-nsq and nsqd would keep theirs. Idle connections are closed
// too, because nsqd does not repeat a failed request for a new topic's channels.
func (s *Server) checkOutdated() {
	if !s.outdated.checking.TryLock() {
		return
	}
	defer s.outdated.checking.Unlock()
	healthy, _ := s.cfg.Replica.ReadyForLookups()
	if !healthy {
		// If reads need a leader, that check also fails during an ordinary election.
		healthy, _ = s.cfg.Replica.Ready()
	}
	switch wasOutdated, signal := s.outdated.load(); {
	case healthy && wasOutdated:
		s.http.SetKeepAlivesEnabled(true)
		s.outdated.reset()
	case !healthy && !wasOutdated:
		close(signal)
		s.http.SetKeepAlivesEnabled(false)
	}
}
