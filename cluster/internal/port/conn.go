package port

import (
	"crypto/tls"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// trackedConn is a connection that its Port knows about and can close.
type trackedConn struct {
	net.Conn
	// socket is the connection underneath TLS. Close closes only the socket, because tls.Conn.Close
	// can block for 5 s if the peer is paused.
	socket net.Conn
	port   *Port
	// dialed is true if this side has opened the connection.
	dialed bool
	// id and start describe the peer, and are zero until the handshake has identified it. Port.mu
	// guards them and the fields below.
	id    string
	start storage.Start
	// key is the fingerprint of the cluster key with which the peer has authenticated, or "".
	key  string
	raft raftUse
	// replaced is set when raft becomes beingReplaced, and is closed when that has ended.
	replaced chan struct{}
}

// track registers a connection so that Port.Close closes it. If the port is already closed, track
// closes the connection and returns false.
func (p *Port) track(raw net.Conn, dialed bool) (*trackedConn, bool) {
	c := &trackedConn{Conn: raw, socket: flow.Socket(raw), port: p, dialed: dialed}
	setKeepAlive(c.socket)
	if !p.open.Add(c) {
		_ = c.socket.Close()
		return nil, false
	}
	return c, true
}

// setKeepAlive makes TCP detect a dead peer within 11 s, which matters for reads that have no
// deadline.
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

// setPeer records who is at the other end of the connection.
func (c *trackedConn) setPeer(id string, start storage.Start) {
	c.port.mu.Lock()
	defer c.port.mu.Unlock()
	c.id = id
	c.start = start
}

// dropOtherStarts closes the connections to all superseded processes of a replica, so that those
// processes can no longer vote or acknowledge entries. currentStart is the start of the current
// process.
func (p *Port) dropOtherStarts(id string, currentStart storage.Start) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open.CloseIf(func(c *trackedConn) bool { return c.id == id && c.start != currentStart && c.start.Number > 0 })
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.port.open.Remove(c)
	return c.socket.Close()
}

// NetConn returns the wrapped connection, like tls.Conn.NetConn.
func (c *trackedConn) NetConn() net.Conn { return c.Conn }

// layerOf finds the connection of type T among c and the connections that it wraps.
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

// IsEncrypted reports whether c, or a connection that it wraps, uses TLS.
func IsEncrypted(c net.Conn) bool {
	_, secure := layerOf[*tls.Conn](c)
	return secure
}

// isPlain reports whether c is a plaintext connection to an identified replica. The caller must
// hold Port.mu.
func (c *trackedConn) isPlain() bool {
	// Check the ID first. While the ID is empty, the encrypt method may be replacing c.Conn, so
	// reading c.Conn would be a data race.
	return c.id != "" && !IsEncrypted(c.Conn)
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
	return Remote{ID: t.id, Authenticated: t.key != "", Encrypted: IsEncrypted(t)}
}
