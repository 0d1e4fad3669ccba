package host

import (
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// TCPConn is the part of *net.TCPConn that simulated connections also implement. Use this interface in type
// assertions, instead of the concrete type.
type TCPConn interface {
	net.Conn
	CloseWrite() error
	SetLinger(seconds int) error
	SetKeepAliveConfig(net.KeepAliveConfig) error
}

var _ TCPConn = (*net.TCPConn)(nil)

// SendQueuer is implemented by simulated connections. It reports what TCP_INFO and SIOCOUTQ report about a socket.
type SendQueuer interface {
	// SendQueue returns the number of written bytes that the peer has not acknowledged, and whether the connection
	// has been reset or closed.
	SendQueue() (unacked int, reset bool)
	// PeerClosed reports whether the peer's FIN has arrived.
	PeerClosed() bool
	// PeerSilence returns the time since the last packet from the peer arrived.
	PeerSilence() time.Duration
}

// Unacked returns the number of bytes written to c that the peer has not acknowledged. The result is 0 if that
// number is unknown. It is always unknown for a wrapper, so c must be the socket itself.
func Unacked(c net.Conn) int {
	if simulated, ok := c.(SendQueuer); ok {
		unacked, _ := simulated.SendQueue()
		return unacked
	}
	return platform.Unacked(c)
}

// SetUserTimeout makes the socket underneath c fail once its peer has acknowledged nothing for the given
// time. Without that, a kernel retransmits for a quarter of an hour.
func SetUserTimeout(c net.Conn, timeout time.Duration) error {
	switch socket := c.(type) {
	case interface{ NetConn() net.Conn }:
		return SetUserTimeout(socket.NetConn(), timeout)
	case interface{ SetUserTimeout(time.Duration) error }: // a simulated connection
		return socket.SetUserTimeout(timeout)
	case syscall.Conn:
		return platform.SetUserTimeout(socket, timeout)
	}
	return errors.ErrUnsupported
}
