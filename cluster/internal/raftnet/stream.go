package raftnet

import (
	"context"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
	"github.com/raftlookupd/raftlookupd/internal/listen/connset"
)

// stream is the raft.StreamLayer of the library's transport, and is used only for outbound
// connections. A server's Raft address is its replica ID. The Dialer resolves the ID on each dial,
// so replicas can change their network addresses.
type stream struct {
	id     string
	dialer Dialer

	closed    chan struct{}
	closeOnce sync.Once

	// conns holds the open outbound connections.
	conns connset.Set[*raftConn]

	mu sync.Mutex
	// links is keyed by replica ID.
	links map[string]*link
}

// Accept implements net.Listener. It blocks until Close, because inbound connections go to
// Transport.ServeConn instead.
func (s *stream) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (s *stream) Close() error {
	s.closeOnce.Do(func() { close(s.closed) })
	return nil
}

// Addr implements net.Listener.
func (s *stream) Addr() net.Addr { return idAddress(s.id) }

// Dial implements raft.StreamLayer.
func (s *stream) Dial(id raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	raw, err := s.dialer.Dial(ctx, port.KindRaft, string(id))
	if err != nil {
		return nil, err
	}
	return s.track(raw, string(id)), nil
}

// track registers an outbound connection for dropIdle. The connection starts out busy, because its
// first request is about to be sent.
func (s *stream) track(raw net.Conn, id string) *raftConn {
	c := &raftConn{
		ProgressConn: flow.ProgressConn{Conn: raw},
		stream:       s,
		id:           id,
		link:         s.link(id),
	}
	c.busy.Store(true)
	s.conns.Add(c)
	return c
}

// link returns the state of the bulk requests to a replica.
func (s *stream) link(id string) *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.links == nil {
		s.links = make(map[string]*link)
	}
	if s.links[id] == nil {
		s.pruneLinks()
		s.links[id] = new(link)
	}
	return s.links[id]
}

// pruneLinks forgets the replicas without a connection, so that replaced ones do not accumulate. The
// caller holds the lock.
func (s *stream) pruneLinks() {
	connected := make(map[string]bool)
	for _, c := range s.conns.All() {
		connected[c.id] = true
	}
	maps.DeleteFunc(s.links, func(id string, _ *link) bool { return !connected[id] })
}

// dropIdle closes the connections to a replica that are not busy.
func (s *stream) dropIdle(id string) {
	s.conns.CloseIf(func(c *raftConn) bool { return c.id == id && !c.busy.Load() })
}

// idAddress is a replica ID in the role of a net.Addr.
type idAddress string

// Network implements net.Addr.
func (idAddress) Network() string { return "raft" }

// String implements net.Addr.
func (a idAddress) String() string { return string(a) }

// delivered implements Transport.Delivered.
func (s *stream) delivered(id string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.links[id]; l != nil {
		return l.delivered.Load()
	}
	return 0
}
