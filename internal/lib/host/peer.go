package host

import (
	"context"
	"net"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// maxDeliveryPoll is the longest interval at which AwaitDelivery queries the kernel.
const maxDeliveryPoll = 20 * time.Millisecond

// PeerClosed reports whether the peer is known to have closed at least its sending side. Unlike a
// read, it does not have to consume the data that came before.
func PeerClosed(c net.Conn) bool {
	peer, _ := peerOf(c)
	return peer.Closed
}

// PeerSilence returns for how long the peer's machine has sent nothing on c, not even a response to a keepalive
// probe. It returns 0 if the kernel cannot tell.
func PeerSilence(c net.Conn) time.Duration {
	peer, _ := peerOf(c)
	return peer.Silence
}

// AwaitDelivery reports whether the peer acknowledges everything that was written to c, within the
// limit and before ctx is canceled. known is false if the kernel cannot tell.
//
// A peer sends a reset if it closes its socket with unread data, or if data arrives after the
// close. Data that was acknowledged and not followed by a reset has therefore reached a program.
func AwaitDelivery(ctx context.Context, c net.Conn, limit time.Duration) (delivered, known bool) {
	began := time.Now()
	for wait := time.Millisecond; ; wait = min(2*wait, maxDeliveryPoll) {
		peer, known := peerOf(c)
		if peer.Reset || !peer.Pending {
			return known && !peer.Reset, known
		}
		if time.Since(began) >= limit || !await.Sleep(ctx, wait) {
			return false, true
		}
	}
}

// peerOf asks the real or the simulated kernel about the socket underneath c.
func peerOf(c net.Conn) (peer platform.Peer, known bool) {
	switch socket := c.(type) {
	case interface{ NetConn() net.Conn }:
		return peerOf(socket.NetConn())
	case SendQueuer:
		unacked, reset := socket.SendQueue()
		return platform.Peer{
			Closed:  reset || socket.PeerClosed(),
			Reset:   reset,
			Pending: unacked > 0,
			Silence: socket.PeerSilence(),
		}, true
	case syscall.Conn:
		return platform.PeerOf(socket)
	}
	return platform.Peer{}, true // A pipe delivers each write before it returns.
}
