package cluster

import (
	"context"
	"errors"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
)

// A dial to a replica that does not answer is given up as soon as there is another leader.
func TestDialToAFormerLeaderEnds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		silent := listen(t) // It accepts connections, and never responds.
		r, leader := c.follower(), c.leader()
		r.peers.Update(leader.ID(), func(known *peers.Record) {
			known.Addresses, known.Hint = []string{silent.Addr().String()}, ""
		})
		over, done := make(chan struct{}), make(chan error, 1)
		go func() {
			_, err := (&router{client: r.client}).connect(&servers.Term{Leader: leader.ID(), Over: over})
			done <- err
		}()
		dialled, err := silent.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = dialled.Close() }()
		close(over)
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("error %v, want that the dial was given up", err)
		}
	})
}
