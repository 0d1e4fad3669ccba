package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

// checkNoSocketLeak checks that repeating an event leaves the replica with hardly more sockets than the first
// time. A replica closes all its connections when it stops, so the check at the end of a simulation sees no leak.
func (w *world) checkNoSocketLeak(r replica, what string, event func()) {
	// The pools of idle connections may still grow, but by less than one connection per repetition.
	const repetitions, growth = 12, 8
	event()
	before := r.OpenSockets()
	for range repetitions {
		event()
	}
	w.Await(fmt.Sprintf("%s has no sockets left from %s", r, what), func() error {
		if now := r.OpenSockets(); now > before+growth {
			return fmt.Errorf("it has %d, and had %d", now, before)
		}
		return nil
	})
}

func TestRoutineOperationsLeakNoSockets(t *testing.T) {
	inPlainAndTLS(t, func(w *world, flags ...string) {
		c := w.startCluster(3, flags...)
		others := c.Without(c.AwaitLeader())
		w.checkNoSocketLeak(others[0], "restarts of a peer", func() { w.restart(others[1]) })
		w.checkNoSocketLeak(others[0], "broken connections", func() {
			w.resetConnections(others[0])
			w.create(others[0], "orders")
		})
	})
}

// A replica keeps probing the other cluster at its join address, and keeps trying to fetch that cluster's keys.
func TestReplicaBesideAnotherClusterLeaksNoSockets(t *testing.T) {
	simulate(t, func(w *world) {
		tls := w.requireTLS()
		w.startSingle("r1", tls...)
		r := w.startSingle("r2", tls...)
		w.create(r, "orders")
		w.restart(r, "-join=r1")
		w.checkNoSocketLeak(r, "probes", func() { time.Sleep(5 * time.Second) })
	})
}

func TestFailedHandshakesLeakNoSockets(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, w.requireTLS()...)
		stranger := follower(c)
		w.stop(stranger)
		w.Must(stranger.Start(tlsFlags(api.TLSRequire, certstest.New(w.T, "another").Replica(w.T))...))
		w.checkNoSocketLeak(c.Without(stranger).AwaitLeader(), "handshakes", func() { time.Sleep(time.Second) })
		w.awaitReport(c.Without(stranger)[0], "certificate")
	})
}

// Nothing but a keepalive ends a read from a peer that has lost power. The default would take over two minutes.
func TestConnectionsOfAVanishedPeerAreClosed(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		w.commitAtEach(c)
		leader, vanished := c.AwaitLeader(), follower(c)
		// TCP sends no keepalives while it retransmits, so the leader must have nothing left to send at the
		// power cut. That includes the FIN for a spare connection on which no request has arrived. The pause
		// outlasts the timeouts of the leader's RPC server, and the peer's kernel still acknowledges.
		vanished.Pause()
		time.Sleep(11 * time.Second)
		vanished.PowerCut()
		if !w.Net.HalfOpen(leader.Machine, clusterPort, vanished.Machine) {
			w.Fatalf("the leader has no connection from %s", vanished)
		}
		time.Sleep(12 * time.Second)
		if w.Net.HalfOpen(leader.Machine, clusterPort, vanished.Machine) {
			w.Errorf("the leader still has a connection from %s", vanished)
		}
	})
}
