//go:build !linux

package tcpproto

import (
	"net"
	"syscall"
)

// peerStateOf returns peerUnknown, because this kernel cannot report acknowledgements. For an
// in-memory connection it returns peerAcked.
func peerStateOf(nc net.Conn) peerState {
	if _, ok := socketOf(nc).(syscall.Conn); ok {
		return peerUnknown
	}
	return peerAcked
}
