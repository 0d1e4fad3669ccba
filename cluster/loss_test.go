package cluster

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func TestNewsOfLostReplicas(t *testing.T) {
	book := peers.NewTable()
	c := &dispatcher{
		log:     slog.New(slog.DiscardHandler),
		journal: journal.New("me", 3),
		peers:   book,
		seen:    duties.NewSeen(),
	}
	for _, id := range []string{"me", "other"} {
		book.AddAddress(id, "h:1")
		for _, lost := range []bool{true, false} {
			kind := map[bool]fsm.EventKind{true: fsm.ReplicaLost, false: fsm.ReplicaFound}[lost]
			c.dispatch(fsm.Event{Kind: kind, Replica: id, Incarnation: 3})
			known := book.Get(id)
			if denies := c.journal.IsLost(); denies != (lost && id == "me") || known.IsLost() != lost {
				t.Errorf("%s lost %v: denies it %v, %+v", id, lost, denies, known)
			}
			if found := c.seen.Returned.Take(); found[id] == lost {
				t.Errorf("%s lost %v: found %v", id, lost, found)
			}
		}
	}
}

// A replica that was declared lost may learn that from a snapshot, without an event.
func TestLostByASnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		awaitApplied(t, r)
		registry, incarnation := fsm.New(), r.data.Identity().Incarnation
		h := fsm.Header{Replica: r.ID(), Incarnation: incarnation, First: 1}
		for i, entry := range [][]byte{h.AppendEntry(nil, 1, fsm.AppendChange(nil, new(fsm.OpenReplica("r1")))),
			fsm.EncodeCommands(fsm.LoseReplica(r.ID(), incarnation))} {
			if _, err := registry.Apply(uint64(i+1), entry); err != nil {
				t.Fatal(err)
			}
		}
		r.dispatcher.catchUp(registry.State())
		if !r.journal.IsLost() {
			t.Error("it does not deny that it is lost")
		}
		r.dispatcher.catchUp(r.registry.State())
		if r.journal.IsLost() {
			t.Error("it denies what nobody says")
		}
	})
}

// After an election, failed heartbeats of the earlier leader do not count, and batches do not wait for that leader.
func TestNewsOfAnotherLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leading := c.leader()
		var follower, next *Replica
		for _, r := range c.running() {
			if r != leading {
				follower, next = next, r
			}
		}
		change(t, follower, fsm.CreateTopic("over a connection"))
		old := follower.router.forwarder
		follower.peers.Heartbeat(leading.ID(), errCut)
		if _, err := leading.leader.Transfer(t.Context(), next.Name()); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "the follower has heard", func() error {
			if failing := follower.peers.Unreachable(0); old.Alive() || len(failing) > 0 {
				return fmt.Errorf("connection to the former leader open: %v, failing heartbeats to %v",
					old.Alive(), failing)
			}
			return nil
		})
		change(t, follower, fsm.CreateTopic("over another connection"))
	})
}
