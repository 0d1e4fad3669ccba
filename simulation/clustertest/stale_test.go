package clustertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// However generous max_stale is, a replica must not count as fresh if it cannot tell what its client misses. Streams
// yield to the overlay only with -without-quorum=overlay.
func TestUnknownStalenessExceedsAnyLimit(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, overlayFlag)
		mute := follower(c)
		for _, other := range c.Without(mute) {
			w.Net.SetOneWay(mute.Machine, other.Machine, simnet.Link{RefusedPorts: []uint16{clusterPort}})
		}
		w.resetConnections(mute)
		w.connect(mute, 1, "REGISTER orders")
		time.Sleep(4 * time.Second)
		// The replica hears from the leader but cannot commit, so a stream would never list the nsqd.
		w.Must(mute.Ready())
		w.keepConn(mute).get("/lookup?topic=orders&max_stale=1h", http.StatusOK)
		w.keepConn(mute).get("/watch?max_stale=1h", http.StatusServiceUnavailable)

		// This start has never heard from a leader.
		w.restartOnBadDisk(fullDisk, mute)
		w.keepConn(mute).get("/topics?max_stale=1h", http.StatusServiceUnavailable)
	})
}
