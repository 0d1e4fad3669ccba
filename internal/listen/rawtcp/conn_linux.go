//go:build !race

package rawtcp

import (
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// Listener wraps the TCP connections that l accepts. Beyond net.Conn, the wrapped connections implement CloseWrite
// and syscall.Conn, and their reads and writes return the same errors as those of a *net.TCPConn. After Close,
// however, setting a deadline succeeds, and an expired deadline takes precedence over net.ErrClosed. Other kinds of
// connections are returned unchanged.
func Listener(l net.Listener) net.Listener { return &listener{l} }

type listener struct{ net.Listener }

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	tcp, ok := accepted.(*net.TCPConn)
	if !ok {
		return accepted, err
	}
	s, err := newPollerSocket(tcp)
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	c := &conn{socket: s, local: tcp.LocalAddr(), remote: tcp.RemoteAddr()}
	c.in.tryOnce = c.in.receive
	c.out.tryOnce = c.out.send
	return c, nil
}

// socket is a descriptor together with a way of waiting for it. Calls in the same direction must not overlap.
type socket interface {
	syscall.RawConn
	setReadDeadline(deadline time.Time) error
	setWriteDeadline(deadline time.Time) error
	close() error
}

type conn struct {
	socket        socket
	local, remote net.Addr
	in, out       direction
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	n, err := c.in.transfer(p, c.socket.Read)
	if err != nil {
		return 0, c.opError("read", err)
	}
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	n, err := c.out.transfer(p, c.socket.Write)
	return n, c.opError("write", err)
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	return c.opError("set", c.socket.setReadDeadline(t))
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.opError("set", c.socket.setWriteDeadline(t))
}

// SyscallConn implements syscall.Conn.
func (c *conn) SyscallConn() (syscall.RawConn, error) { return c.socket, nil }

// CloseWrite shuts down the writing side, like the method of *net.TCPConn.
func (c *conn) CloseWrite() error {
	var err error
	errControl := c.socket.Control(func(fd uintptr) { err = syscall.Shutdown(int(fd), syscall.SHUT_WR) })
	return c.opError("close", cmp.Or(errControl, err))
}

// Close implements net.Conn.
func (c *conn) Close() error { return c.opError("close", c.socket.close()) }

// opError wraps an error in the same way as the net package. Callers rely on that: net/http, for
// example, inspects the name of the operation. A nil error stays nil.
func (c *conn) opError(op string, err error) error {
	switch cause := err.(type) {
	case nil:
		return nil
	case *net.OpError:
		err = cause.Err
	case syscall.Errno:
		err = os.NewSyscallError(op, cause)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

func hasPassed(deadline time.Time) bool { return !deadline.IsZero() && time.Until(deadline) <= 0 }
