package intake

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
	of      string // its key in Limiter.groups
	group   *group
	begun   time.Time
	heard   atomic.Int64 // the time from begun until it was last read from
	large   bool         // it has the place in group.large
}

// Admit counts a connection, and may close another one of the same replica.
func (c *Limiter) Admit(conn net.Conn, id string) *LimitedConn {
	g := &LimitedConn{Conn: conn, ID: id, limiter: c, begun: time.Now()}
	if c.Known != nil && c.Known(id) {
		g.of = id
	}
	if silent := c.add(g); silent != nil {
		_ = silent.Close()
	}
	return g
}

// add adds a connection, and returns the one that must be closed for it, or nil.
func (c *Limiter) add(g *LimitedConn) (silent *LimitedConn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.groups == nil {
		c.groups = make(map[string]*group)
	}
	if c.groups[g.of] == nil {
		c.groups[g.of] = &group{conns: make(map[*LimitedConn]struct{}), large: make(chan struct{}, 1)}
	}
	g.group = c.groups[g.of]
	if len(g.group.conns) >= c.Max {
		for other := range g.group.conns {
			if silent == nil || other.lastHeard().Before(silent.lastHeard()) {
				silent = other
			}
		}
		delete(g.group.conns, silent)
	}
	g.group.conns[g] = struct{}{}
	return silent
}

// Len returns the number of open connections.
func (c *Limiter) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for _, g := range c.groups {
		n += len(g.conns)
	}
	return n
}

// Close closes all connections.
func (c *Limiter) Close() {
	c.mu.Lock()
	var all []*LimitedConn
	for _, of := range c.groups {
		for g := range of.conns {
			all = append(all, g)
		}
	}
	c.mu.Unlock()
	for _, g := range all {
		_ = g.Close()
	}
}

// lastHeard returns when the connection was last read from.
func (g *LimitedConn) lastHeard() time.Time { return g.begun.Add(time.Duration(g.heard.Load())) }

// Read implements net.Conn.
func (g *LimitedConn) Read(b []byte) (int, error) {
	n, err := g.Conn.Read(b)
	g.heard.Store(int64(time.Since(g.begun)))
	return n, err
}

// NetConn returns the connection that is counted, as that of tls.Conn does.
func (g *LimitedConn) NetConn() net.Conn { return g.Conn }

// Close implements net.Conn.
func (g *LimitedConn) Close() error {
	g.Leave()
	return g.Conn.Close()
}

// Leave ends the count of a connection, which stays open. It returns false if the connection was
// closed for another one.
func (g *LimitedConn) Leave() bool {
	c := g.limiter
	c.mu.Lock()
	defer c.mu.Unlock()
	_, counted := g.group.conns[g]
	if delete(g.group.conns, g); len(g.group.conns) == 0 && c.groups[g.of] == g.group {
		delete(c.groups, g.of)
	}
	return counted
}

// beginLarge waits for the place for a large request, for messageTime at most.
func (g *LimitedConn) beginLarge() bool {
	t := time.NewTimer(messageTime)
	defer t.Stop()
	select {
	case g.group.large <- struct{}{}:
		g.large = true
		return true
	case <-t.C:
		return false
	}
}

// endLarge gives the place for a large request back, if this connection has it.
func (g *LimitedConn) endLarge() {
	if g.large {
		g.large = false
		<-g.group.large
	}
}
