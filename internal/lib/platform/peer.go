package platform

import "time"

// Peer is what the kernel knows about the other end of a TCP connection.
type Peer struct {
	// Closed is set if the peer sends no more, even if some of its data is still unread.
	Closed bool
	// Reset is set if the connection has failed, or is closed at this end.
	Reset bool
	// Pending is set if the peer has not acknowledged everything that was written.
	Pending bool
	// Silence is the time since the peer last sent data or an acknowledgment.
	Silence time.Duration
}
