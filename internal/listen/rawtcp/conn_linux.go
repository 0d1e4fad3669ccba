//go:build !race

package rawtcp

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// Listener wraps the TCP connections that l accepts. The wrapped connections implement host.TCPConn
// and syscall.Conn, and their reads and writes return the same errors as those of a *net.TCPConn.
// Other kinds of connections are returned unchanged.
func Listener(l net.Listener) net.Listener { return &listener{l} }

type listener struct{ net.Listener }

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	tcp, ok := accepted.(*net.TCPConn)
	if !ok {
		return accepted, err
	}
	socket, err := tcp.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	c := &conn{TCPConn: tcp, socket: socket}
	c.in.tryOnce = c.in.receive
	c.out.tryOnce = c.out.send
	return c, nil
}

type conn struct {
	*net.TCPConn
	socket  syscall.RawConn
	in, out direction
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
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}
