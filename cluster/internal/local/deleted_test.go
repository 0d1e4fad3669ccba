package local

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// atPeerTogether commits changes of the peer in one entry.
func (r *replica) atPeerTogether(changes ...fsm.Change) {
	for _, c := range changes {
		r.peer.Add(c)
	}
	entries, _ := r.peer.Take()
	r.commit(entries...)
}

// A restore through another replica prunes the names that the registry has no session for: those whose REGISTER
// is held back, and those of a session that it has dropped. Unlike a deletion, that must not unlist the nsqd.
func TestPruneIsNoDeletion(t *testing.T) {
	for _, c := range []struct{ dropped, inSnapshot bool }{{}, {true, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			run(t, func(r *replica) {
				s := r.connect(1)
				s.Ping()
				r.atPeer(fsm.CreateTopic("pruned"))
				r.atPeer(fsm.DeleteTopic("pruned")) // This deletion is older than the registration.
				if !c.dropped {
					r.isolate()
				}
				for _, n := range []name{{"pruned", "c"}, {"deleted", "c"}, {"kept", "pruned"}, {"kept", "deleted"}} {
					r.atPeer(fsm.CreateChannel(n.topic, n.channel))
					r.register(s, n.topic, n.channel)
				}
				time.Sleep(time.Second)
				if c.dropped {
					r.isolate()
					r.command(fsm.LoseReplica("self", 1), fsm.ExpireReplica("self", 1))
				}
				r.atPeerTogether(fsm.Prune("pruned"), fsm.PruneChannel("kept", "pruned"),
					fsm.DeleteTopic("deleted"), fsm.DeleteChannel("kept", "deleted"), fsm.Resync(fsm.AllTopics))
				if c.inSnapshot {
					r.installSnapshot()
				}
				r.setConnected(true)
				r.expect(5*time.Second, "pruned", 1)
				r.expectPhase(replicating)
				r.expectChannels("pruned", "c")
				r.expectChannels("kept", "pruned")
				r.expect(0, "deleted")
			})
		})
	}
}

// fillHTTPShare queues changes without effect until the journal refuses those of HTTP clients. It returns
// their numbers.
func (r *replica) fillHTTPShare() (numbers []uint64) {
	for size := 1 << 15; size > 0; {
		filler := fsm.Tombstone("", strings.Repeat("x", size-1))
		if number, err := r.cfg.Journal.AppendForClient(filler, nil); err == nil {
			numbers = append(numbers, number)
		} else {
			size /= 8
		}
	}
	return numbers
}

// A deletion that is refused was neither queued nor applied locally, so it must change nothing.
func TestRefusedDeletionChangesNothing(t *testing.T) {
	for _, c := range []struct{ alone, stops bool }{{}, {true, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			run(t, func(r *replica) {
				r.set(&r.stalled, true)
				s := r.connect(1)
				if c.alone {
					time.Sleep(After + 3*period)
					r.expectPhase(alone)
				}
				r.register(s, "orders", "billing")
				want := []int{1}
				if c.stops {
					s.Close()
					want = nil
				}
				r.fillHTTPShare()
				err := r.Write(r.t.Context(), fsm.DeleteTopic("orders"))
				if !errors.Is(err, api.ErrOverloaded) || errors.Is(err, api.ErrLocalOnly) {
					r.t.Fatalf("the deletion returned %v, want only ErrOverloaded", err)
				}
				r.expect(After+3*period, "orders", want...)
				r.set(&r.stalled, false)
				r.expect(5*time.Second, "orders", want...)
				r.expectPhase(replicating)
				r.expectChannels("orders", "billing")
			})
		})
	}
}

// If the journal fills up after it was checked, the deletion has its effect on the sessions, and says so.
func TestDeletionThatLosesItsRoomIsLocal(t *testing.T) {
	run(t, func(r *replica) {
		r.set(&r.stalled, true)
		r.connect(1, "orders")
		r.cfg.Sessions.cfg.Admit = func(fsm.Change, int) (func(uint64), error) {
			r.fillHTTPShare()
			return func(uint64) {}, nil
		}
		if err := r.Write(r.t.Context(), fsm.DeleteTopic("orders")); !errors.Is(err, api.ErrLocalOnly) {
			t.Errorf("the deletion returned %v, want ErrLocalOnly", err)
		}
		r.expect(time.Second, "orders")
	})
}

// A queued REGISTER keeps a deletion in the log from marking the name in its own session, and in no other.
func TestQueuedRegisterSparesOnlyItsSession(t *testing.T) {
	run(t, func(r *replica) {
		earlier := r.connect(1, "orders")
		time.Sleep(period)
		r.set(&r.stalled, true)
		r.register(earlier, "other", "")
		earlier.Unregister("orders", "unknown")
		r.connect(2, "orders")
		r.atPeer(fsm.DeleteTopic("orders"))
		r.isolate()
		r.expect(0, "orders", 2)
	})
}
