package cluster

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/apply"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/tuning"
)

func TestDispatchOfLostAndFoundEvents(t *testing.T) {
	table := peers.NewTable()
	n := NewNode(Config{Logger: discard, Settings: tuning.Settings{InactiveTimeout: time.Hour}})
	defer n.Close()
	n.journal.Identify("me", "r1", 3)
	c := &apply.Dispatcher{Peers: table, Seen: n.seen, Local: n.local, Limiter: n.limiter}
	for _, id := range []string{"me", "other"} {
		table.AddAddress(id, "h:1")
		for _, lost := range []bool{true, false} {
			kind := map[bool]fsm.EventKind{true: fsm.ReplicaLost, false: fsm.ReplicaFound}[lost]
			c.Applied(&fsm.Outcome{Events: []fsm.Event{{Kind: kind, Replica: id, Incarnation: 3}}}, nil)
			known := table.Get(id)
			if denies := n.journal.IsLost(); denies != (lost && id == "me") || known.IsLost() != lost {
				t.Errorf("%s lost %v: denies it %v, %+v", id, lost, denies, known)
			}
			if found := c.Seen.Returned.Take(); (found[id] == 3) == lost {
				t.Errorf("%s lost %v: found %v", id, lost, found)
			}
		}
	}
}

// A replica that returns can commit before a heartbeat reaches it, and must not be declared lost again.
func TestReturnClearsFailedHeartbeats(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := NewNode(Config{Logger: discard, Settings: tuning.Settings{InactiveTimeout: time.Hour}})
		defer n.Close()
		for kind, want := range map[fsm.EventKind][]string{
			fsm.ReplicaFound:  {"bystander"},
			fsm.ReplicaOpened: {"bystander"},
			fsm.ReplicaLost:   {"bystander", "subject"},
		} {
			table := peers.NewTable()
			table.AddAddress("bystander", "h:1")
			table.AddAddress("subject", "h:2")
			failHeartbeats := func() (unreachable []string) {
				time.Sleep(peers.HeartbeatTimeout)
				table.Heartbeat("bystander", io.EOF)
				table.Heartbeat("subject", io.EOF)
				return slices.Sorted(slices.Values(table.Unreachable(peers.HeartbeatTimeout)))
			}
			failHeartbeats()
			d := &apply.Dispatcher{Peers: table, Seen: n.seen, Local: n.local, Limiter: n.limiter}
			d.Applied(&fsm.Outcome{Events: []fsm.Event{{Kind: kind, Replica: "subject", Incarnation: 3}}}, nil)
			// The heartbeat that was already under way still fails.
			if got := failHeartbeats(); !slices.Equal(got, want) {
				t.Errorf("after event %v, %v are unreachable, want %v", kind, got, want)
			}
			if got := failHeartbeats(); len(got) != 2 {
				t.Errorf("after event %v and another outage, only %v are unreachable", kind, got)
			}
		}
	})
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
		r.local.ObserveSnapshot(registry.State())
		if !r.journal.IsLost() {
			t.Error("it does not deny that it is lost")
		}
		r.local.ObserveSnapshot(r.registry.State())
		if r.journal.IsLost() {
			t.Error("it still considers itself lost")
		}
	})
}

// A snapshot carries no SessionDropped events either, so the dispatcher must reopen the sessions that it lacks.
func TestSessionsDroppedWithinASnapshotAreReopened(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		s := session(t, r, 1)
		register(t, s, "orders", "billing")
		awaitApplied(t, r)
		before, state, incarnation := s.Number(), r.registry.State(), r.journal.Incarnation()
		var snapshot bytes.Buffer
		if _, err := state.WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}
		registry := fsm.New()
		if err := registry.Restore(&snapshot); err != nil {
			t.Fatal(err)
		}
		expiry := fsm.EncodeCommands(fsm.LoseReplica(r.ID(), incarnation), fsm.ExpireReplica(r.ID(), incarnation))
		if _, err := registry.Apply(state.Index()+1, expiry); err != nil {
			t.Fatal(err)
		}
		r.local.ObserveSnapshot(registry.State())
		awaitApplied(t, r)
		key := fsm.SessionKey{Replica: r.ID(), Incarnation: incarnation, Number: s.Number()}
		if s.Number() == before || !r.registry.State().Registered(nsqd(1).Producer(), key, "orders", "billing") {
			t.Errorf("session %d has not been registered again under a new number", before)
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
		r.local.ObserveSnapshot(r.registry.State())
		awaitApplied(t, r)
		if !lists(r.registry.State(), "orders", 1) {
			t.Error("the nsqd is not listed")
		}
	})
}
