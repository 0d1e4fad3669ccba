package platform

import (
	"net"
	"syscall"
)

// Unacked returns how many bytes written to a TCP connection the peer has not acknowledged yet. It
// returns 0 if the operating system does not report that, or if c is not a socket.
func Unacked(c net.Conn) int {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}
	unacked := 0
	_ = raw.Control(func(fd uintptr) {
		if n, err := sendQueue(fd); err == nil {
			unacked = n
		}
	})
	return unacked
}
