package flow

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Limiter bounds the number of connections per replica. When a replica exceeds the limit, its
// longest-idle connection is closed, so that dead connections cannot lock the replica out. A
// Limiter is safe for concurrent use.
type Limiter struct {
	// Max is the limit per replica. Max must exceed the number of connections that a healthy
	// replica keeps open.
	Max int
	// Known reports whether a replica is a member of the cluster. Non-members share a single limit.
	// If Known is nil, all connections share that limit.
	Known func(id string) bool

	mu sync.Mutex
	// groups is keyed by replica ID, or by "" for all unknown replicas.
	groups map[string]*group
}

// group is a set of connections that share a limit.
type group struct {
	conns map[*LimitedConn]struct{}
	// large is a semaphore that admits one large request at a time.
	large chan struct{}
}

// LimitedConn is a connection that counts against a Limiter until it is closed or released.
type LimitedConn struct {
	net.Conn
	// ID identifies the replica at the other end. ID is empty if the replica is unknown.
	ID string

	limiter *Limiter
	// key is the connection's key in Limiter.groups.
	key       string
	group     *group
	startedAt time.Time
	// readAt is the time of the last read, as an offset from startedAt.
	readAt atomic.Int64
	// large is set while the connection holds group.large.
	large bool
}

// Admit starts counting a connection. Admit may close another connection of the same replica to
// make room.
func (l *Limiter) Admit(conn net.Conn, id string) *LimitedConn {
	c := &LimitedConn{Conn: conn, ID: id, limiter: l, startedAt: time.Now()}
	if l.Known != nil && l.Known(id) {
		c.key = id
	}
	if idlest := l.add(c); idlest != nil {
		_ = idlest.Close()
	}
	return c
}

// add registers c. The result is the connection that must be evicted to make room for c, or nil.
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

func (c *LimitedConn) lastRead() time.Time { return c.startedAt.Add(time.Duration(c.readAt.Load())) }

// Read implements net.Conn.
func (c *LimitedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.readAt.Store(int64(time.Since(c.startedAt)))
	return n, err
}

// NetConn returns the wrapped connection, like tls.Conn.NetConn.
func (c *LimitedConn) NetConn() net.Conn { return c.Conn }

// Close implements net.Conn.
func (c *LimitedConn) Close() error {
	c.Release()
	return c.Conn.Close()
}

// Release stops counting the connection without closing it. The result is false if the connection
// has already been evicted.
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

// AcquireLarge waits for permission to read a large request. Only one connection per replica holds
// that permission at a time. AcquireLarge returns false if the timeout expires first.
func (c *LimitedConn) AcquireLarge(timeout time.Duration) bool {
	select {
	case c.group.large <- struct{}{}:
		c.large = true
		return true
	case <-time.After(timeout):
		return false
	}
}

// ReleaseLarge undoes AcquireLarge. It does nothing if the connection does not hold the permission.
func (c *LimitedConn) ReleaseLarge() {
	if c.large {
		c.large = false
		<-c.group.large
	}
}
