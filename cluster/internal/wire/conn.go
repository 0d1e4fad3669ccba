package wire

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// trackedConn is a connection of a Port. The lock of the port guards the fields that setPeer sets.
type trackedConn struct {
	net.Conn
	// below TLS; the only one that Close closes, because tls.Conn.Close may wait 5 s for a paused replica
	socket net.Conn
	port   *Port
	id     string        // of the other side, "" until it is known
	start  storage.Start // of the other side
	proved bool          // the other side has proved that it is part of the cluster
}

// track adds a connection to those that HangUp closes. It returns false, and closes the connection, after HangUp.
func (p *Port) track(raw net.Conn) (*trackedConn, bool) {
	c := &trackedConn{Conn: raw, socket: socketOf(raw), port: p}
	keepAlive(c.socket)
	if !p.open.Add(c) {
		_ = c.socket.Close()
		return nil, false
	}
	return c, true
}

// keepAlive makes TCP notice a dead peer within 11 s, because a follower that reads a snapshot has no deadline.
func keepAlive(c net.Conn) {
	if tcp, ok := c.(*net.TCPConn); ok {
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
func (c *trackedConn) setPeer(id string, of storage.Start, proved bool) {
	c.port.mu.Lock()
	defer c.port.mu.Unlock()
	c.id, c.start, c.proved = id, of, proved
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

// socketOf returns the connection of the operating system below others.
func socketOf(c net.Conn) net.Conn {
	for {
		upper, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return c
		}
		c = upper.NetConn()
	}
}

// isEncrypted reports whether a connection, or one that it wraps, speaks TLS.
func isEncrypted(c net.Conn) bool {
	_, secure := layerOf[*tls.Conn](c)
	return secure
}

// isPlain reports whether a connection with a known replica has no TLS. The caller must hold the lock of the port.
func (c *trackedConn) isPlain() bool {
	return c.id != "" && !isEncrypted(c.Conn) // without an id it may be in its handshake, which changes c.Conn
}

// Caller is the replica that makes a call, see CallerOf.
type Caller struct {
	ID        string // "" if it is not known
	Proved    bool   // it has proved that it is part of the cluster
	Encrypted bool   // the connection speaks TLS, so the replica has shown a certificate
}

type callerKey struct{}

// CallerOf returns the replica that has made a call. ctx is that of the request.
func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// withCaller is the ConnContext of the HTTP server for calls.
func (p *Port) withCaller(ctx context.Context, c net.Conn) context.Context {
	t, ok := layerOf[*trackedConn](c)
	if !ok {
		return ctx
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return context.WithValue(ctx, callerKey{}, Caller{t.id, t.proved, isEncrypted(t)})
}
