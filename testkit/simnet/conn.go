package simnet

import (
	"bytes"
	"cmp"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// bufferSize bounds both the unacknowledged bytes of a sender and the unread bytes of a receiver.
const bufferSize = 512 << 10

const (
	errReset    = syscall.ECONNRESET
	errTimedOut = syscall.ETIMEDOUT
)

// conn is one end of a stream. This file implements the side that the application sees. The kernel's side is
// in tcp.go.
type conn struct {
	deadlines
	network       *Network
	process       *Process
	peer          *conn
	local, remote netip.AddrPort

	// closed is true once the application has called Close.
	closed bool
	// released is true once no application can use the socket, because it was closed or its process was killed.
	released bool
	// discardOnClose is set by SetLinger(0).
	discardOnClose bool
	// writing is true during a Write, so that concurrent writes do not interleave.
	writing bool
	// err is why the connection has failed. The kernel forgets a failed connection.
	err error

	sender
	receiver
	keepAlive      net.KeepAliveConfig
	keepAliveTimer *event
	// userTimeout is TCP_USER_TIMEOUT, or 0.
	userTimeout time.Duration
}

var (
	_ host.TCPConn    = (*conn)(nil)
	_ host.SendQueuer = (*conn)(nil)
)

func newConn(p *Process, local, remote netip.AddrPort) *conn {
	c := &conn{network: p.machine.network, process: p, local: local, remote: remote}
	c.changed.L = &c.network.mu
	c.receivedAt = time.Now()
	c.setKeepAlive(net.KeepAliveConfig{Enable: true})
	p.machine.conns[c] = struct{}{}
	return c
}

func (c *conn) opError(op string, err error) error {
	if errno, ok := err.(syscall.Errno); ok {
		err = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// Read implements net.Conn. As on Linux, data that arrived before a reset can still be read.
func (c *conn) Read(b []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for {
		switch {
		case c.closed:
			return 0, c.opError("read", net.ErrClosed)
		case c.process.paused():
			c.process.resumed.Wait()
			continue
		case expired(c.readBy):
			return 0, c.opError("read", os.ErrDeadlineExceeded)
		case c.process.dead():
			return 0, c.opError("read", errReset)
		case len(b) == 0:
			return 0, nil
		case c.held:
		case c.unread.Len() > 0:
			n, _ := c.unread.Read(b)
			c.peer.pump() // The receive window has opened.
			return n, nil
		case c.eof:
			return 0, io.EOF
		case c.err != nil:
			return 0, c.opError("read", c.err)
		}
		c.network.wait(&c.changed, c.readBy)
	}
}

// Write implements net.Conn. It blocks only while the send buffer is full.
func (c *conn) Write(b []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for c.writing {
		c.changed.Wait()
	}
	written := 0
	for {
		switch {
		case c.closed:
			return written, c.opError("write", net.ErrClosed)
		case expired(c.writeBy):
			return written, c.opError("write", os.ErrDeadlineExceeded)
		case c.err != nil:
			return written, c.opError("write", c.err)
		case c.finQueued:
			return written, c.opError("write", syscall.EPIPE)
		}
		n := min(len(b)-written, bufferSize-len(c.unacked))
		c.unacked = append(c.unacked, b[written:written+n]...)
		written += n
		c.pump()
		if written == len(b) {
			return written, nil
		}
		if !c.writing {
			c.writing = true
			defer c.finishWrite()
		}
		c.network.wait(&c.changed, c.writeBy)
	}
}

func (c *conn) finishWrite() {
	c.writing = false
	c.changed.Broadcast()
}

// CloseWrite implements host.TCPConn.
func (c *conn) CloseWrite() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	switch {
	case c.closed:
		return c.opError("close", net.ErrClosed)
	case c.err != nil:
		return c.opError("close", syscall.ENOTCONN)
	}
	c.queueFIN()
	return nil
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.closed {
		return c.opError("close", net.ErrClosed)
	}
	c.closed = true
	c.process.open--
	if c.process.paused() {
		c.changed.Broadcast() // Resume releases the socket.
	} else {
		c.release()
	}
	return nil
}

// release hands the socket over to the simulated kernel, which either sends the remaining data or resets
// the connection.
func (c *conn) release() {
	defer c.changed.Broadcast()
	if c.released {
		return
	}
	c.released = true
	c.network.cancel(c.keepAliveTimer)
	if c.unread.Len() > 0 || c.discardOnClose {
		c.abort()
	}
	c.unread = bytes.Buffer{}
	c.queueFIN()
	c.forgetIfDone()
}

// SetLinger implements host.TCPConn. Only zero has an effect: Close then discards unsent data and resets the
// connection.
func (c *conn) SetLinger(seconds int) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.discardOnClose = seconds == 0
	return nil
}

// SetKeepAliveConfig implements host.TCPConn.
func (c *conn) SetKeepAliveConfig(config net.KeepAliveConfig) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.setKeepAlive(config)
	return nil
}

// SetUserTimeout implements host.SetUserTimeout.
func (c *conn) SetUserTimeout(timeout time.Duration) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.userTimeout = timeout
	return nil
}

// setKeepAlive fills in the defaults of the net package, and restarts the timer.
func (c *conn) setKeepAlive(config net.KeepAliveConfig) {
	config.Idle = cmp.Or(max(config.Idle, 0), 15*time.Second)
	config.Interval = cmp.Or(max(config.Interval, 0), 15*time.Second)
	config.Count = cmp.Or(max(config.Count, 0), 9)
	c.keepAlive = config
	c.network.cancel(c.keepAliveTimer)
	if config.Enable && c.err == nil && !c.released {
		c.keepAliveTimer = c.network.schedule(c.receivedAt.Add(config.Idle), c.probe)
	}
}

// SendQueue implements host.SendQueuer.
func (c *conn) SendQueue() (unacked int, reset bool) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	return len(c.unacked), c.err != nil || c.released
}

// PeerClosed implements host.SendQueuer.
func (c *conn) PeerClosed() bool {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	return c.eof
}

// PeerSilence implements host.SendQueuer.
func (c *conn) PeerSilence() time.Duration {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	return time.Since(c.receivedAt)
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }
