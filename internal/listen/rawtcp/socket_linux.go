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

// socket is a non-blocking descriptor that Go's network poller does not know. It implements syscall.RawConn, and
// waits for the events that are passed to notify.
type socket struct {
	input, output readiness
	// isIrregular is set for good by an end of input, an error or urgent data. Those may remain after a short read,
	// without another event.
	isIrregular atomic.Bool
	// counted belongs to the crowd.
	counted crowdPeriod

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

func newSocket(fd int) *socket {
	return &socket{
		input:  readiness{changed: make(chan struct{}, 1)},
		output: readiness{changed: make(chan struct{}, 1)},
		fd:     fd,
	}
}

// socketEvents are the epoll events that notify needs.
const socketEvents = unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLPRI | unix.EPOLLRDHUP | unix.EPOLLET

// notify wakes the calls that wait for the given epoll events. It does not block.
func (s *socket) notify(events uint32) {
	if events&^(unix.EPOLLIN|unix.EPOLLOUT) != 0 {
		s.isIrregular.Store(true)
	}
	if events != unix.EPOLLOUT {
		s.input.wake()
	}
	if events != unix.EPOLLIN {
		s.output.wake()
	}
}

// Control implements syscall.RawConn. use must not block.
func (s *socket) Control(use func(fd uintptr)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return net.ErrClosed
	}
	use(uintptr(s.fd))
	return nil
}

// Read implements syscall.RawConn.
func (s *socket) Read(attempt func(fd uintptr) (done bool)) error {
	return s.retry(&s.input, attempt)
}

// Write implements syscall.RawConn.
func (s *socket) Write(attempt func(fd uintptr) (done bool)) error {
	return s.retry(&s.output, attempt)
}

// awaitInput spares a read that would find nothing. It may be called only after a read has emptied the socket.
func (s *socket) awaitInput() {
	if s.isIrregular.Load() {
		return
	}
	s.mu.Lock()
	deadline := s.input.deadline
	s.mu.Unlock()
	s.input.wait(deadline)
}

// retry calls attempt now and after each change of r, until it is done.
func (s *socket) retry(r *readiness, attempt func(fd uintptr) (done bool)) error {
	for {
		s.mu.Lock()
		deadline, err := r.deadline, s.obstacle(r)
		done := err != nil || attempt(uintptr(s.fd))
		s.mu.Unlock()
		if done {
			return err
		}
		r.wait(deadline)
	}
}

// obstacle returns the error that ends a wait for r, or nil. The caller must hold s.mu.
func (s *socket) obstacle(r *readiness) error {
	switch {
	case s.isClosed:
		return net.ErrClosed
	case !r.deadline.IsZero() && time.Until(r.deadline) <= 0:
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (s *socket) setDeadline(r *readiness, deadline time.Time) error {
	defer r.wake()
	return s.Control(func(uintptr) { r.deadline = deadline })
}

func (s *socket) close() error {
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
