package flow

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Limiter bounds the connections of one kind. When a replica opens too many, the one that was silent for longest is
// closed. So a replica whose old connections are dead still gets in.
type Limiter struct {
	// Max bounds the open connections of each replica. It must be more than a sound one keeps.
	Max int
	// Known reports whether a replica is part of the cluster. All others share the place of one.
	Known func(id string) bool

	mu     sync.Mutex
	groups map[string]*group // by id, "" for the replicas that are not known
}

// group holds the connections that share a bound.
type group struct {
	conns map[*LimitedConn]struct{}
	large chan struct{} // has room for one request beyond usualMessage
}

// LimitedConn is a connection that a Limiter counts until it is closed.
type LimitedConn struct {
	net.Conn
	ID string // of the replica at the other end, "" if it is not known

	limiter *Limiter
	key     string // its key in Limiter.groups
	group   *group
	begun   time.Time
	readAt  atomic.Int64 // the time from begun until it was last read from
	large   bool         // it has the place in group.large
}

// Admit counts a connection, and may close another one of the same replica.
func (l *Limiter) Admit(conn net.Conn, id string) *LimitedConn {
	c := &LimitedConn{Conn: conn, ID: id, limiter: l, begun: time.Now()}
	if l.Known != nil && l.Known(id) {
		c.key = id
	}
	if idlest := l.add(c); idlest != nil {
		_ = idlest.Close()
	}
	return c
}

// add adds a connection, and returns the one that must be closed for it, or nil.
func (l *Limiter) add(c *LimitedConn) (idlest *LimitedConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.groups == nil {
		l.groups = make(map[string]*group)
	}
	if l.groups[c.key] == nil {
		l.groups[c.key] = &group{conns: make(map[*LimitedConn]struct{}), large: make(chan struct{}, 1)}
	}
	c.group = l.groups[c.key]
	if len(c.group.conns) >= l.Max {
		for other := range c.group.conns {
			if idlest == nil || other.lastRead().Before(idlest.lastRead()) {
				idlest = other
			}
		}
		delete(c.group.conns, idlest)
	}
	c.group.conns[c] = struct{}{}
	return idlest
}

// Len returns the number of open connections.
func (l *Limiter) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, c := range l.groups {
		n += len(c.conns)
	}
	return n
}

// Close closes all connections.
func (l *Limiter) Close() {
	l.mu.Lock()
	var all []*LimitedConn
	for _, key := range l.groups {
		for c := range key.conns {
			all = append(all, c)
		}
	}
	l.mu.Unlock()
	for _, c := range all {
		_ = c.Close()
	}
}

// lastRead returns when the connection was last read from.
func (c *LimitedConn) lastRead() time.Time { return c.begun.Add(time.Duration(c.readAt.Load())) }

// Read implements net.Conn.
func (c *LimitedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.readAt.Store(int64(time.Since(c.begun)))
	return n, err
}

// NetConn returns the connection that is counted, as that of tls.Conn does.
func (c *LimitedConn) NetConn() net.Conn { return c.Conn }

// Close implements net.Conn.
func (c *LimitedConn) Close() error {
	c.Release()
	return c.Conn.Close()
}

// Leave ends the count of a connection, which stays open. It returns false if the connection was
// closed for another one.
func (c *LimitedConn) Release() bool {
	l := c.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	_, counted := c.group.conns[c]
	if delete(c.group.conns, c); len(c.group.conns) == 0 && l.groups[c.key] == c.group {
		delete(l.groups, c.key)
	}
	return counted
}

// AcquireLarge waits for the place for a large request, for messageTime at most.
func (c *LimitedConn) AcquireLarge(timeout time.Duration) bool {
	t := time.NewTimer(timeout)
	defer t.Stop()
	select {
	case c.group.large <- struct{}{}:
		c.large = true
		return true
	case <-t.C:
		return false
	}
}

// ReleaseLarge gives the place for a large request back, if this connection has it.
func (c *LimitedConn) ReleaseLarge() {
	if c.large {
		c.large = false
		<-c.group.large
	}
}
