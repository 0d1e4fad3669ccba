//go:build !race

package rawtcp

import (
	"cmp"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// YieldingListener is like Listener, for clients that send one command at a time. However many of them are busy,
// the other connections of the process do not wait for them. Beyond net.Conn, its connections implement only
// CloseWrite and syscall.Conn. They keep working after the listener is closed.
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
			_ = c.TCPConn.Close()
			c.socket = s
			return &yieldingConn{conn: c, socket: s, turns: l.turns}, nil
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
	// conn transfers data through socket. Its TCPConn is closed, and supplies only the addresses.
	conn   *conn
	socket *socket
	turns  *turns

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
		c.socket.awaitInput()
	}
	n, err := c.conn.Read(p)
	c.isDrained = err == nil && n < len(p)
	return n, err
}

// Write implements net.Conn.
func (c *yieldingConn) Write(p []byte) (int, error) { return c.conn.Write(p) }

// LocalAddr implements net.Conn.
func (c *yieldingConn) LocalAddr() net.Addr { return c.conn.LocalAddr() }

// RemoteAddr implements net.Conn.
func (c *yieldingConn) RemoteAddr() net.Addr { return c.conn.RemoteAddr() }

// SetDeadline implements net.Conn.
func (c *yieldingConn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *yieldingConn) SetReadDeadline(t time.Time) error {
	return c.conn.opError("set", c.socket.setDeadline(&c.socket.input, t))
}

// SetWriteDeadline implements net.Conn.
func (c *yieldingConn) SetWriteDeadline(t time.Time) error {
	return c.conn.opError("set", c.socket.setDeadline(&c.socket.output, t))
}

// SyscallConn implements syscall.Conn.
func (c *yieldingConn) SyscallConn() (syscall.RawConn, error) { return c.socket, nil }

// CloseWrite shuts down the writing side, like the method of *net.TCPConn.
func (c *yieldingConn) CloseWrite() error {
	var err error
	errControl := c.socket.Control(func(fd uintptr) { err = unix.Shutdown(int(fd), unix.SHUT_WR) })
	return c.conn.opError("close", cmp.Or(errControl, err))
}

// Close implements net.Conn.
func (c *yieldingConn) Close() error { return c.conn.opError("close", c.turns.closeSocket(c.socket)) }
