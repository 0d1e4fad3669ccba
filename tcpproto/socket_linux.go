package tcpproto

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// tcpClose is the state of a socket whose connection was reset (TCP_CLOSE, linux/tcp_states.h).
const tcpClose = 7

// peerStateOf queries the kernel about a connection's socket. For an in-memory connection it
// returns peerAcked.
func peerStateOf(nc net.Conn) peerState {
	socket, ok := socketOf(nc).(syscall.Conn)
	if !ok {
		return peerAcked
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return peerReset // The socket is closed.
	}
	var info *unix.TCPInfo
	var failed error
	if err := raw.Control(func(fd uintptr) {
		info, failed = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if failed == nil && stateOf(info) == peerAcked {
			// The kernel reads the state before it locks the socket, and a reset clears the
			// unacknowledged bytes (tcp_get_info in net/ipv4/tcp.c). A reset that arrives between
			// reading the state and taking the lock therefore looks like an acknowledgement. Query
			// a second time to rule that out.
			info, failed = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		}
	}); err != nil {
		return peerReset
	}
	if failed != nil {
		return peerUnknown
	}
	return stateOf(info)
}

func stateOf(info *unix.TCPInfo) peerState {
	switch {
	case info.State == tcpClose:
		return peerReset
	case info.Unacked > 0 || info.Notsent_bytes > 0:
		return peerPending
	}
	return peerAcked
}
