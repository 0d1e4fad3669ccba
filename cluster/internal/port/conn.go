package port

import (
	"crypto/tls"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/host"
)

// trackedConn is a connection of a Port. The lock of the port guards the fields that setPeer sets.
type trackedConn struct {
	net.Conn
	// below TLS; the only one that Close closes, because tls.Conn.Close may wait 5 s for a paused replica
	socket        net.Conn
	port          *Port
	id            string        // of the other side, "" until it is known
	start         storage.Start // of the other side
	authenticated bool          // the other side has proved that it is part of the cluster
}

// track adds a connection to those that Close closes. It returns false, and closes the connection, after Close.
func (p *Port) track(raw net.Conn) (*trackedConn, bool) {
	c := &trackedConn{Conn: raw, socket: flow.Socket(raw), port: p}
	setKeepAlive(c.socket)
	if !p.open.Add(c) {
		_ = c.socket.Close()
		return nil, false
	}
	return c, true
}

// setKeepAlive makes TCP notice a dead peer within 11 s, because a follower that reads a snapshot has no deadline.
func setKeepAlive(c net.Conn) {
	if tcp, ok := c.(host.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable:   true,
			Idle:     5 * time.Second,
			Interval: 2 * time.Second,
			Count:    3,
		})
	}
}

// setPeer records the replica and its start at the other end of the connection, and whether it has
// proved that it is part of the cluster.
func (c *trackedConn) setPeer(id string, of storage.Start, authenticated bool) {
	c.port.mu.Lock()
	defer c.port.mu.Unlock()
	c.id, c.start, c.authenticated = id, of, authenticated
}

// dropOtherStarts closes the connections to other starts of a replica, because their messages must not count any more.
func (p *Port) dropOtherStarts(id string, now storage.Start) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open.CloseIf(func(c *trackedConn) bool { return c.id == id && c.start != now && c.start.Number > 0 })
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.port.open.Remove(c)
	return c.socket.Close()
}

// NetConn returns the connection below, as that of tls.Conn does.
func (c *trackedConn) NetConn() net.Conn { return c.Conn }

// layerOf returns the connection of type T that c is or wraps. It returns false without one.
func layerOf[T net.Conn](c net.Conn) (layer T, ok bool) {
	for {
		if layer, ok = c.(T); ok {
			return layer, true
		}
		upper, wraps := c.(interface{ NetConn() net.Conn })
		if !wraps {
			return layer, false
		}
		c = upper.NetConn()
	}
}

// IsEncrypted reports whether a connection, or one that it wraps, speaks TLS.
func IsEncrypted(c net.Conn) bool {
	_, secure := layerOf[*tls.Conn](c)
	return secure
}

// isPlain reports whether a connection with a known replica has no TLS. The caller must hold the lock of the port.
func (c *trackedConn) isPlain() bool {
	return c.id != "" && !IsEncrypted(c.Conn) // without an id it may be in its handshake, which changes c.Conn
}

// Remote is what a handshake established about the other end of a connection.
type Remote struct {
	// ID is the ID that the replica claims.
	ID string
	// Authenticated is set if the replica has proved that it holds one of the cluster's keys.
	Authenticated bool
	// Encrypted is set if the connection uses TLS, in which case the replica has presented a valid
	// certificate.
	Encrypted bool
}

// RemoteOf describes the other end of c. It returns the zero Remote unless c comes from a Port.
func RemoteOf(c net.Conn) Remote {
	t, ok := layerOf[*trackedConn](c)
	if !ok {
		return Remote{}
	}
	t.port.mu.Lock()
	defer t.port.mu.Unlock()
	return Remote{ID: t.id, Authenticated: t.authenticated, Encrypted: IsEncrypted(t)}
}
