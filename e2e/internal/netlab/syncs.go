package netlab

import (
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// syncs delays the fsync and fdatasync calls of a node's programs.
type syncs struct {
	mu sync.Mutex
	by time.Duration
	// delayChanged is closed when the delay changes.
	delayChanged chan struct{}
}

// MaySlowSyncs makes SlowSyncs apply to the programs started from now on. It returns an error if
// the user or kernel does not allow that.
func (n *Node) MaySlowSyncs() error {
	if err := checkSyncs(); err != nil {
		return err
	}
	n.syncs = &syncs{delayChanged: make(chan struct{})}
	return nil
}

// SlowSyncs adds a delay to each fsync and fdatasync of the node's programs, until the returned
// function is called. Overlapping delays add up. SlowSyncs has no effect unless MaySlowSyncs has
// been called.
func (n *Node) SlowSyncs(by time.Duration) (end func()) {
	if n.syncs == nil {
		return func() {}
	}
	n.syncs.delay(by)
	return func() { n.syncs.delay(-by) }
}

// launch calls the given function to start a program. If MaySlowSyncs has been called, the program
// runs under the filter that delays syncs.
func (n *Node) launch(start func() (*subprocess.Process, error)) (*subprocess.Process, error) {
	if n.syncs == nil {
		return start()
	}
	return n.syncs.start(start)
}

func (s *syncs) delay(by time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.delayChanged)
	s.by = s.by + by
	s.delayChanged = make(chan struct{})
}

// wait blocks until the delay has passed or the process exits. If the delay changes meanwhile, the
// new value applies.
func (s *syncs) wait(p *subprocess.Process) {
	for begin := time.Now(); ; {
		s.mu.Lock()
		left, changed := s.by-time.Since(begin), s.delayChanged
		s.mu.Unlock()
		if left <= 0 {
			return
		}
		timer := time.NewTimer(left)
		select {
		case <-timer.C:
		case <-changed:
		case <-p.Exited:
			return
		}
		timer.Stop()
	}
}
