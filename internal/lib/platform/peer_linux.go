package platform

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The states of a socket after the peer's reset and after its FIN (linux/tcp_states.h).
const (
	tcpClose     = 7
	tcpCloseWait = 8
)

// PeerOf queries the kernel about the peer of a TCP socket.
func PeerOf(socket syscall.Conn) (peer Peer, known bool) {
	closedHere := Peer{Closed: true, Reset: true}
	raw, err := socket.SyscallConn()
	if err != nil {
		return closedHere, true
	}
	if err := raw.Control(func(fd uintptr) {
		// The kernel reads the state before it locks the socket, and a reset clears the
		// unacknowledged bytes (tcp_get_info in net/ipv4/tcp.c). A reset that arrives between
		// reading the state and taking the lock therefore looks like an acknowledgement. Query a
		// second time to rule that out.
		for range 2 {
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			if known = err == nil; known {
				peer = peerIn(info)
			}
		}
	}); err != nil {
		return closedHere, true
	}
	return peer, known
}

func peerIn(info *unix.TCPInfo) Peer {
	return Peer{
		Closed:  info.State == tcpCloseWait || info.State == tcpClose,
		Reset:   info.State == tcpClose,
		Pending: info.Unacked > 0 || info.Notsent_bytes > 0,
		Silence: time.Duration(min(info.Last_data_recv, info.Last_ack_recv)) * time.Millisecond,
	}
}
