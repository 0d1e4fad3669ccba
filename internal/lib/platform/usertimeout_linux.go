package platform

import (
	"cmp"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// SetUserTimeout makes the kernel fail a TCP connection once its data or its keepalive probes have gone
// unacknowledged for the given time (RFC 5482).
func SetUserTimeout(socket syscall.Conn, timeout time.Duration) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
	})
	return cmp.Or(controlErr, err)
}
