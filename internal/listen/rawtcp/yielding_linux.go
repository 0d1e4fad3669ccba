//go:build !race

package rawtcp

import (
	"net"
	"sync"
)

// YieldingListener is like Listener, for clients that send one command at a time. However many of them are busy,
// the other connections of the process do not wait for them. Its connections keep working after it is closed.
func YieldingListener(l net.Listener) net.Listener { return &yieldingListener{Listener: Listener(l)} }

type yieldingListener struct {
	net.Listener

	mu     sync.Mutex
	closed bool
	// turns is created with the first TCP connection, so that a simulated network needs none.
	turns *turns
}

// Accept implements net.Listener. Without the resources for taking turns, a connection works all the same.
func (l *yieldingListener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	c, ok := accepted.(*conn)
	if !ok {
		return accepted, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.turns == nil && !l.closed {
		l.turns, _ = newTurns()
	}
	if l.turns != nil {
		if s, err := l.turns.add(c.socket); err == nil {
			_ = c.socket.close()
			c.socket = s
			return &yieldingConn{conn: c, turn: s}, nil
		}
	}
	return c, nil
}

// Close implements net.Listener.
func (l *yieldingListener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.turns != nil {
		defer l.turns.release()
	}
	return l.Listener.Close()
}

// yieldingConn is a connection whose socket takes turns.
type yieldingConn struct {
	*conn
	turn *turnSocket

	// reading is held for a whole Read.
	reading sync.Mutex
	// isDrained is set if the last read has emptied the socket, so that new input causes an event.
	isDrained bool
}

// Read implements net.Conn.
func (c *yieldingConn) Read(p []byte) (int, error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	if c.isDrained && len(p) > 0 {
		c.turn.awaitInput()
	}
	n, err := c.conn.Read(p)
	c.isDrained = err == nil && n < len(p)
	return n, err
}
