//go:build !race

package rawtcp

import (
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// turnSocket is a socket that is not registered with Go's network poller. It gets its epoll events from turns.
type turnSocket struct {
	turns         *turns
	input, output readiness
	// mustReadFirst is set for good by an end of input, an error or urgent data. Those may remain after a short read,
	// without another event.
	mustReadFirst atomic.Bool
	// Only the goroutine of the turns uses lastCountedIn.
	lastCountedIn crowdPeriod

	// mu guards the deadlines and isClosed. It is held while fd is in use, because a closed descriptor is reused.
	mu       sync.Mutex
	fd       int
	isClosed bool
}

// readiness is what a read or a write waits for.
type readiness struct {
	// changed receives a value after an event, a new deadline or close.
	changed  chan struct{}
	deadline time.Time
}

func newTurnSocket(t *turns, fd int) *turnSocket {
	return &turnSocket{
		turns:  t,
		input:  readiness{changed: make(chan struct{}, 1)},
		output: readiness{changed: make(chan struct{}, 1)},
		fd:     fd,
	}
}

// socketEvents are the epoll events that notify needs.
const socketEvents = unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLPRI | unix.EPOLLRDHUP | unix.EPOLLET

// notify wakes the calls that wait for the given epoll events. It does not block.
func (s *turnSocket) notify(events uint32) {
	if events&^(unix.EPOLLIN|unix.EPOLLOUT) != 0 {
		s.mustReadFirst.Store(true)
	}
	if events != unix.EPOLLOUT {
		s.input.wake()
	}
	if events != unix.EPOLLIN {
		s.output.wake()
	}
}

// Control implements syscall.RawConn. use must not block.
func (s *turnSocket) Control(use func(fd uintptr)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return net.ErrClosed
	}
	use(uintptr(s.fd))
	return nil
}

// Read implements syscall.RawConn.
func (s *turnSocket) Read(attempt func(fd uintptr) (done bool)) error {
	return s.retry(&s.input, attempt)
}

// Write implements syscall.RawConn.
func (s *turnSocket) Write(attempt func(fd uintptr) (done bool)) error {
	return s.retry(&s.output, attempt)
}

// awaitInput waits for an event, which saves a read that would return EAGAIN. The socket must have been drained.
func (s *turnSocket) awaitInput() {
	if s.mustReadFirst.Load() {
		return
	}
	s.mu.Lock()
	deadline := s.input.deadline
	s.mu.Unlock()
	s.input.wait(deadline)
}

// retry calls attempt now and after each change of r, until it is done.
func (s *turnSocket) retry(r *readiness, attempt func(fd uintptr) (done bool)) error {
	for {
		s.mu.Lock()
		deadline, err := r.deadline, s.waitError(r)
		done := err != nil || attempt(uintptr(s.fd))
		s.mu.Unlock()
		if done {
			return err
		}
		r.wait(deadline)
	}
}

// waitError returns the error that ends a wait for r, or nil. The caller must hold s.mu.
func (s *turnSocket) waitError(r *readiness) error {
	switch {
	case s.isClosed:
		return net.ErrClosed
	case hasPassed(r.deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (s *turnSocket) setReadDeadline(t time.Time) error { return s.setDeadline(&s.input, t) }

func (s *turnSocket) setWriteDeadline(t time.Time) error { return s.setDeadline(&s.output, t) }

func (s *turnSocket) setDeadline(r *readiness, deadline time.Time) error {
	defer r.wake()
	return s.Control(func(uintptr) { r.deadline = deadline })
}

func (s *turnSocket) close() error {
	s.turns.remove(s)
	defer s.turns.endIfUnused()
	defer s.input.wake()
	defer s.output.wake()
	return s.Control(func(fd uintptr) {
		s.isClosed = true
		_ = unix.Close(int(fd)) // Closing a socket releases it whatever the result.
	})
}

func (r *readiness) wait(deadline time.Time) {
	if !deadline.IsZero() {
		defer time.AfterFunc(time.Until(deadline), r.wake).Stop()
	}
	<-r.changed
}

func (r *readiness) wake() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}
