package host

import (
	"net"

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
