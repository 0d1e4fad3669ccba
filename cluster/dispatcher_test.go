package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func TestDispatchOfLostAndFoundEvents(t *testing.T) {
	table := peers.NewTable()
	c := &dispatcher{
		log:     slog.New(slog.DiscardHandler),
		journal: journal.New("me", 3),
		peers:   table,
		seen:    duties.NewSeen(),
	}
	for _, id := range []string{"me", "other"} {
		table.AddAddress(id, "h:1")
		for _, lost := range []bool{true, false} {
			kind := map[bool]fsm.EventKind{true: fsm.ReplicaLost, false: fsm.ReplicaFound}[lost]
			c.dispatch(fsm.Event{Kind: kind, Replica: id, Incarnation: 3})
			known := table.Get(id)
			if denies := c.journal.IsLost(); denies != (lost && id == "me") || known.IsLost() != lost {
				t.Errorf("%s lost %v: denies it %v, %+v", id, lost, denies, known)
			}
			if found := c.seen.Returned.Take(); found[id] == lost {
				t.Errorf("%s lost %v: found %v", id, lost, found)
			}
		}
	}
}

// A snapshot carries no events, so the dispatcher must read from the state that this replica was declared lost.
func TestLossIsLearnedFromASnapshot(t *testing.T) {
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
			t.Error("it still considers itself lost")
		}
	})
}

// After an election, failed heartbeats from the previous term do not count, and batches do not wait for the old leader.
func TestNewLeaderResetsHeartbeatsAndForwarding(t *testing.T) {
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
		follower.peers.Heartbeat(leading.ID(), errDropped)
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

func TestReplicaWronglyDeclaredLostReopensItsSessions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		r := c.follower()
		one := session(t, r, 1)
		register(t, one, "topic", "channel")
		leader := c.leader()
		elsewhere := session(t, leader, 1) // This session keeps the nsqd listed.
		register(t, elsewhere, "topic", "channel")
		elsewhere.Ping()
		c.checkSameState()
		known, _ := leader.registry.State().Replica(r.ID())
		before := one.Number()
		leader.leader.ProposeCommands(fsm.LoseReplica(r.ID(), known.Incarnation))
		eventually.True(t, eventually.Soon, "opened again", func() error {
			if one.Number() == before {
				return errors.New("it has its old number")
			}
			return nil
		})
		c.checkSameState()
		endSession(elsewhere)
		c.checkSameState()
		state := leader.registry.State()
		if !lists(state, "topic", 1) || state.Counts().Sessions != 1 || state.Counts().Orphans != 0 {
			t.Errorf("%s, %+v", listings(state), state.Counts())
		}
	})
}

// A replica whose registry differs from the leader's is not ready, and reports the reason.
func TestDivergence(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 1, nil)
		r := c.leader()
		register(t, session(t, r, 1), "topic", "")
		awaitApplied(t, r)
		state := r.registry.State()
		r.leader.ProposeCommands(fsm.Checkpoint(state.Index(), state.Fingerprint()))
		if ok, reason := r.Ready(); !ok {
			t.Fatalf("not ready after a true checkpoint: %s", reason)
		}
		r.leader.ProposeCommands(fsm.Checkpoint(state.Index(), fsm.New().State().Fingerprint()))
		if ok, reason := r.Ready(); ok || !strings.Contains(reason, "differs") {
			t.Errorf("ready %v, reason %q", ok, reason)
		}
		if n := r.Status(t.Context()).Divergences; n != 1 {
			t.Errorf("%d divergences counted", n)
		}
		r.dispatcher.restored() // Pretend that a snapshot was installed.
		if ok, reason := r.Ready(); !ok {
			t.Errorf("with the leader's registry: %s", reason)
		}
	})
}

// A replica that catches up on a restore through a Raft snapshot never applies the resync entry,
// but must still register its nsqds again.
func TestNsqdsComeBackAfterARestoreWithinASnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		register(t, session(t, r, 1), "orders", "billing")
		change(t, r, fsm.DeleteTopic("orders"))
		change(t, r, fsm.CreateTopic("orders"))
		r.dispatcher.catchUp(r.registry.State())
		awaitApplied(t, r)
		if !lists(r.registry.State(), "orders", 1) {
			t.Error("the nsqd is not listed")
		}
	})
}
