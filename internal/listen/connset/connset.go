package connset

import (
	"io"
	"maps"
	"slices"
	"sync"
)

// Member is an element of a Set: a net.Conn, a net.Listener, or a pointer to a type that wraps one.
type Member interface {
	comparable
	io.Closer
}

// Set holds open connections. The zero value is an empty Set, and it is safe for concurrent use.
type Set[T Member] struct {
	mu   sync.Mutex
	open map[T]struct{}
	// closed is set permanently by Close and Seal.
	closed  bool
	drained chan struct{}
}

// Add adds a connection. After Close or Seal it returns false, and the caller must close the
// connection.
func (s *Set[T]) Add(c T) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	if s.open == nil {
		s.open = make(map[T]struct{})
	}
	s.open[c] = struct{}{}
	return true
}

// Remove removes a connection without closing it, and reports whether it was in the set.
func (s *Set[T]) Remove(c T) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, in := s.open[c]; !in {
		return false
	}
	delete(s.open, c)
	s.checkDrained()
	return true
}

// Len returns the number of connections in the set.
func (s *Set[T]) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open)
}

// All returns the connections in the set.
func (s *Set[T]) All() []T {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.open))
}

// CloseIf closes the connections for which the given function returns true. They stay in the set until Remove is
// called, which a connection's Close method may do.
func (s *Set[T]) CloseIf(match func(T) bool) {
	for _, c := range s.All() {
		if match(c) {
			_ = c.Close()
		}
	}
}

// Close seals the set and closes all connections. They stay in the set until they are removed.
func (s *Set[T]) Close() {
	s.Seal()
	s.CloseIf(func(T) bool { return true })
}

// Seal prevents further additions, without closing any connection.
func (s *Set[T]) Seal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.closed = true
		s.checkDrained()
	}
}

// Drained returns a channel that is closed once the set is both sealed and empty.
func (s *Set[T]) Drained() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drainedLocked()
}

func (s *Set[T]) drainedLocked() chan struct{} {
	if s.drained == nil {
		s.drained = make(chan struct{})
	}
	return s.drained
}

// checkDrained must be called with mu held, after sealing and after each removal. A sealed set
// becomes empty only once, so the drained channel is closed only once.
func (s *Set[T]) checkDrained() {
	if s.closed && len(s.open) == 0 {
		close(s.drainedLocked())
	}
}
