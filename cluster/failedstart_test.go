package cluster

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"

	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/internal/testkit/ports"
)

var errStep = errors.New("the step failed")

// Whichever step of a start fails, Open returns its error and releases everything, although a peer
// has connections of every kind waiting to be served.
func TestStartFailsAtEachStepWhilePeersCall(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	caller, stopped := c.replicas[0], c.replicas[2]
	cfg, id := stopped.cfg, stopped.ID()
	c.stop(2)
	for failing := range len(stopped.startSteps()) {
		cfg.Listener, cfg.Gossip.Bind = ports.Pair()
		address := cfg.Listener.Addr().String()
		r := newReplica(cfg)
		fail := func() error {
			if r.network.port != nil {
				callWithEveryKind(t, caller, id, address)
			}
			return errStep
		}
		err := r.start(append(r.startSteps()[:failing], fail))
		if err == nil || err.Error() != errStep.Error() {
			t.Fatalf("step %d: error %q, want only %q", failing, err, errStep)
		}
		if conn, err := net.Dial("tcp", address); err == nil {
			_ = conn.Close()
			t.Errorf("step %d: the cluster port is still open", failing)
		}
	}
	waitReady(t, c.start(2))
}

// callWithEveryKind leaves a connection of each kind open to a starting replica until the test ends.
// It returns once the replica has accepted the call; the other kinds may wait in the handshake.
func callWithEveryKind(t *testing.T, from *Replica, id, address string) {
	t.Helper()
	port := from.view.Port
	for _, kind := range []byte{wire.KindRaft, wire.KindJournal} {
		port.Go(func() {
			if conn, err := port.Dial(t.Context(), kind, id, address); err == nil {
				<-t.Context().Done()
				_ = conn.Close()
			}
		})
	}
	conn, err := port.Dial(t.Context(), wire.KindCall, id, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", wire.StatsPath, id); err != nil {
		t.Fatal(err)
	}
}

func TestFailedStartReportsItsCauseWhenTheReleaseHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(Replica)
		r.lifecycle.atRelease(func() error {
			<-t.Context().Done()
			return nil
		})
		if err := r.start([]func() error{func() error { return errStep }}); !errors.Is(err, errStep) {
			t.Errorf("error %v", err)
		}
	})
}
