package local

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

func TestNextPhase(t *testing.T) {
	for _, c := range []struct {
		from  phase
		facts facts
		want  phase
	}{
		{replicating, facts{committed: true}, replicating},
		{replicating, facts{stuck: true}, alone},
		{alone, facts{agrees: true}, alone},
		{alone, facts{stuck: true, committed: true}, alone},
		{alone, facts{committed: true, agrees: true}, rejoining},
		{rejoining, facts{committed: true}, rejoining},
		{rejoining, facts{agrees: true}, rejoining},
		{rejoining, facts{stuck: true}, alone},
		{rejoining, facts{committed: true, agrees: true}, replicating},
	} {
		if got := c.from.next(c.facts); got != c.want {
			t.Errorf("phase %d with %+v leads to %d, want %d", c.from, c.facts, got, c.want)
		}
	}
}

// An ordinary election does not switch to the view, but its registrations are listed all the same.
func TestElection(t *testing.T) {
	run(t, func(r *replica) {
		r.setConnected(false)
		r.connect(1, "orders")
		r.expect(After-2*period, "orders", 1)
		r.expectPhase(replicating)
	})
}

// However much the nsqds do, they never wait, and the journal does not grow.
func TestAloneKeepsNoHistory(t *testing.T) {
	run(t, func(r *replica) {
		s := r.connect(1, "orders")
		r.isolate()
		began, length := time.Now(), r.cfg.Journal.Length()
		for n := range 1000 {
			channel := fmt.Sprint("c", n, "#ephemeral")
			r.register(s, "orders", channel)
			if _, err := s.Unregister("orders", channel); err != nil {
				t.Fatal(err)
			}
			r.connect(2, "orders").Close()
		}
		if grown := r.cfg.Journal.Length() - length; grown != 0 || time.Since(began) > 0 {
			t.Errorf("the journal has grown by %d changes, and the nsqds have waited %s", grown, time.Since(began))
		}
		r.expect(0, "orders", 1)
	})
}

// An nsqd that is known only second-hand expires a grace period after the registry last confirmed it. It
// does not come back while the new leader's grace period runs, but does once it is confirmed again.
func TestSecondHandExpires(t *testing.T) {
	run(t, func(r *replica) {
		r.connect(1, "orders")
		r.connectToPeer(2, "orders")
		r.setConnected(false)
		r.expect(grace-period, "orders", 1, 2)
		time.Sleep(3 * period)
		r.expect(time.Minute, "orders", 1)
		r.setConnected(true)
		r.expect(time.Second, "orders", 1)
		r.command(fsm.LoseReplica("peer", 1))
		r.expect(grace/2, "orders", 1)
		r.expectPhase(rejoining)
		r.atPeer(fsm.CreateTopic("other")) // The peer is back.
		time.Sleep(time.Second)
		r.expect(0, "orders", 1, 2)
		r.expectPhase(replicating)
	})
}

// The switch to the view does not start an orphan's grace period again.
func TestOrphanKeepsItsAge(t *testing.T) {
	run(t, func(r *replica) {
		r.connectToPeer(2, "orders")
		r.command(fsm.LoseReplica("peer", 1))
		r.expect(grace/2, "orders", 2)
		r.setConnected(false)
		time.Sleep(grace/2 + 2*orphanPeriod)
		r.expect(0, "orders")
	})
}

// An nsqd that stopped during an outage is removed from the registry, where the session of a dead replica
// would keep it listed.
func TestStoppedNsqdDoesNotComeBack(t *testing.T) {
	run(t, func(r *replica) {
		s := r.connect(1, "orders")
		r.connectToPeer(1, "orders")
		r.isolate()
		s.Close()
		r.expect(time.Second, "orders")
		r.setConnected(true)
		r.expect(time.Second, "orders")
		r.command(fsm.LoseReplica("peer", 1))
		r.expect(time.Second, "orders")
		r.expectPhase(replicating)
	})
}

// A topic that an nsqd gave up during an outage does not come back through the session of a dead replica,
// whether the nsqd unregistered it or restarted without it.
func TestUnregisteredTopicDoesNotComeBack(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		run(t, func(r *replica) {
			s := r.connect(1, "orders", "other")
			r.connectToPeer(1, "orders", "other")
			r.isolate()
			if restarts {
				s.Close()
				s = r.connect(1, "other")
			} else if _, err := s.Unregister("orders", ""); err != nil {
				t.Fatal(err)
			}
			r.setConnected(true)
			r.expect(time.Second, "orders")
			r.command(fsm.LoseReplica("peer", 1))
			r.expect(10*time.Second, "orders")
			s.Ping()
			r.expect(time.Second, "orders")
			r.expect(0, "other", 1)
			r.expectPhase(replicating)
		})
	}
}

// An nsqd that goes silent before its first PING is unlisted when it becomes inactive here, although a dead
// replica still has an active session for it.
func TestInactiveNsqdIsUnlisted(t *testing.T) {
	run(t, func(r *replica) {
		go func() { _ = r.cfg.Sessions.WatchSilence(r.t.Context()) }()
		r.connect(1, "orders")
		r.connectToPeer(1, "orders")
		r.setConnected(false)
		r.expect(inactive, "orders", 1)
		time.Sleep(2 * time.Second)
		r.expect(time.Second, "orders")
	})
}

// An nsqd that has vanished may keep an open but inactive session at a peer. That is no sign of life, so the
// orphan that the view has expired must not come back with the registry.
func TestInactiveSessionDoesNotReviveAnOrphan(t *testing.T) {
	run(t, func(r *replica) {
		r.connect(9) // A replica without any nsqd would fail lookups instead.
		r.atPeer(fsm.SetActive(r.connectToPeer(1, "orders"), false))
		r.connect(1, "orders").Detach()
		time.Sleep(period)
		r.isolate()
		time.Sleep(grace)
		r.expect(0, "orders")
		r.setConnected(true)
		r.expect(20*time.Second, "orders")

		for _, group := range r.cfg.Registry.State().Orphans() {
			r.command(fsm.ExpireOrphans(group))
		}
		r.expect(time.Second, "orders")
		r.expectPhase(replicating)
	})
}

// The durable names of an nsqd that came and went are committed, unless they were deleted meanwhile.
func TestNamesOutliveTheirNsqd(t *testing.T) {
	run(t, func(r *replica) {
		r.isolate()
		r.connect(1, "kept", "deleted", "gone#ephemeral").Close()
		time.Sleep(time.Second)
		r.atPeer(fsm.CreateTopic("deleted"))
		r.atPeer(fsm.DeleteTopic("deleted"))
		r.setConnected(true)
		time.Sleep(time.Second)
		r.expectPhase(replicating)
		if got := r.cfg.Registry.State().TopicNames(); len(got) != 1 || got[0] != "kept" {
			t.Errorf("the registry has the topics %q, want only the kept one", got)
		}
	})
}

// A tombstone of the registry ends on time, and stays ended although a restarted leader clears it late.
func TestTombstoneExpires(t *testing.T) {
	run(t, func(r *replica) {
		r.connect(1, "orders").Ping()
		time.Sleep(period)
		r.atPeer(fsm.Tombstone("orders", nodeOf(1)))
		r.setConnected(false)
		r.expect(lifetime-time.Second, "orders")
		time.Sleep(2 * time.Second)
		r.expect(time.Second, "orders", 1)
		r.setConnected(true)
		r.expect(10*time.Second, "orders", 1)
		for e := range r.cfg.Registry.State().Tombstones {
			r.command(fsm.ClearTombstone(e.Topic, e.Producer, e.ID))
		}
		r.expect(time.Second, "orders", 1)
		r.expectPhase(replicating)
	})
}

// A write that cannot be committed applies to the view until the view is dropped, and never to the registry.
func TestLocalWrites(t *testing.T) {
	run(t, func(r *replica) {
		r.connect(1, "orders", "hidden")
		r.isolate()
		r.writeLocally(fsm.Tombstone("hidden", nodeOf(1)))
		r.writeLocally(fsm.CreateChannel("orders", "local"))
		if _, channels := r.lookup("orders"); len(channels) != 1 {
			t.Errorf("the view has the channels %q, want the local one", channels)
		}
		r.expect(lifetime-period, "hidden")
		time.Sleep(3 * period)
		r.expect(0, "hidden", 1)
		if r.writeLocally(fsm.Drain(nodeOf(1), "")) {
			t.Error("a drain was applied locally, although nsqlookupd has no such write")
		}
		r.setConnected(true)
		time.Sleep(time.Second)
		if _, channels := r.lookup("orders"); len(channels) != 0 || r.UsesView() {
			t.Errorf("after the view was dropped there are the channels %q, want none", channels)
		}
	})
}

// After a restart, the last known registry includes the stored log, which Raft has not applied.
func TestRestartAlone(t *testing.T) {
	run(t, func(before *replica) {
		before.connect(1, "orders")
		time.Sleep(period)
		before.setConnected(false)
		r := start(before.t, 2, before.log)
		early := r.Serves()
		time.Sleep(After + 2*period)
		if early || !r.Serves() {
			t.Errorf("the replica serves: %v before it has a view, %v after", early, r.Serves())
		}
		r.connect(2, "orders")
		r.expect(grace-time.Second, "orders", 1, 2)
		r.expect(0, "unknown")
		time.Sleep(2 * time.Second)
		r.expect(0, "orders", 2)
	})
}

// A replica that has never caught up serves the topics that its own nsqds have registered, and no others.
func TestBlankReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, 1, nil)
		time.Sleep(After + 2*period)
		expectError := func(topic string) {
			t.Helper()
			if _, err := r.Read(t.Context(), topic); !errors.Is(err, api.ErrNotReady) {
				t.Errorf("read %q: got error %v, want ErrNotReady", topic, err)
			}
		}
		expectError("")
		s := r.connect(1, "orders")
		r.expect(0, "orders", 1)
		expectError("other")
		s.Close()
		r.expect(0, "orders")
		expectError("other")
		r.setConnected(true)
		time.Sleep(time.Second)
		r.expect(0, "other")
	})
}

// An nsqd that reconnects registers a topic only through its channels. The topic must outlive the channel,
// even if neither change has been committed when the replica switches to the view.
func TestTopicOutlivesItsPendingChannel(t *testing.T) {
	run(t, func(r *replica) {
		s := r.connect(1)
		r.setConnected(false)
		r.register(s, "orders", "archive")
		if _, err := s.Unregister("orders", "archive"); err != nil {
			t.Fatal(err)
		}
		r.isolate()
		r.setConnected(true)
		r.expect(5*time.Second, "orders", 1)
		r.expectPhase(replicating)
	})
}

// An nsqd whose connection breaks stays listed, also before its registration is committed.
func TestPendingRegistrationOutlivesABrokenConnection(t *testing.T) {
	run(t, func(r *replica) {
		r.setConnected(false)
		r.connect(1, "replies#ephemeral").Detach()
		r.expect(After/2, "replies#ephemeral", 1)
		r.setConnected(true)
		r.expect(time.Second, "replies#ephemeral", 1)
	})
}

// A connection that has broken says nothing about the topics that the nsqd has registered elsewhere.
func TestBrokenSessionHidesNoOtherSession(t *testing.T) {
	for name, settlesBeforeTheCut := range map[string]bool{"committed PING": true, "pending PING": false} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *replica) {
				s := r.connect(1, "orders")
				if settlesBeforeTheCut {
					s.Ping()
				}
				r.connectToPeer(1, "orders", "new")
				time.Sleep(time.Second)
				r.setConnected(false)
				s.Ping()
				s.Detach()
				r.expect(10*After, "new", 1)
				r.expectPhase(alone)
			})
		})
	}
}

// An nsqd whose connection broke stays listed in the view for the grace period, but not under a deleted topic.
func TestViewKeepsAPendingOrphan(t *testing.T) {
	run(t, func(r *replica) {
		r.setConnected(false)
		r.connect(1, "orders", "deleted").Detach()
		r.begin(fsm.DeleteTopic("deleted"))
		r.expect(2*After, "orders", 1)
		r.expectPhase(alone)
		r.expect(0, "deleted")
		time.Sleep(grace)
		r.expect(time.Second, "orders")
	})
}

// An nsqd that came and went just before the sessions began to hold never appears in the registry.
func TestEndedSessionIsNotReplayed(t *testing.T) {
	run(t, func(r *replica) {
		r.setConnected(false)
		r.connect(1, "orders").Detach()
		time.Sleep(2 * grace)
		r.setConnected(true)
		time.Sleep(time.Second)
		if counts := r.cfg.Registry.Head().Counts(); counts.Producers != 0 || counts.Topics != 1 {
			t.Errorf("the registry has %+v, want only the topic", counts)
		}
	})
}

// An nsqd whose connection broke comes back and stops. That unlists it at once, with its earlier session.
func TestStopEndsTheOrphansOfTheView(t *testing.T) {
	run(t, func(r *replica) {
		r.isolate()
		r.connect(1, "orders").Detach()
		r.connect(1).Close()
		r.expect(time.Second, "orders")
	})
}

// An nsqd that has not sent a PING may still be registering, so its release must not supersede its orphans.
func TestReleaseSettlesOnlyAfterAPing(t *testing.T) {
	run(t, func(r *replica) {
		r.connect(1, "orders").Detach()
		s := r.connect(1)
		time.Sleep(period)
		r.isolate()
		r.register(s, "other", "")
		r.setConnected(true)
		r.expect(5*time.Second, "orders", 1)
	})
}

// The switch to the view withdraws a registration that a read is waiting for. The read lists it all the same, also
// if the no-op in its place is applied in time.
func TestReadFollowsTheSwitchToTheView(t *testing.T) {
	for _, applied := range []bool{false, true} {
		run(t, func(r *replica) {
			r.set(&r.stalled, true)
			r.connect(1, "orders")
			time.AfterFunc(additionWait/2, func() {
				if r.writeLocally(fsm.CreateTopic("other")); applied {
					r.cfg.Journal.Observe(r.cfg.Journal.Newest(), ok)
				}
			})
			r.expect(0, "orders", 1)
			r.expectPhase(alone)
		})
	}
}

// The log on disk becomes readable only when Raft attaches. The view has it from then on, even without a leader.
func TestAttachingAddsTheStoredLog(t *testing.T) {
	run(t, func(before *replica) {
		before.atPeer(fsm.CreateChannel("orders", "billing"))
		before.setConnected(false)
		r := start(before.t, 2, slices.Clone(before.log))
		stored := r.stored
		r.stored = 0
		r.ServeStored(nil)
		r.stored = stored
		r.ObserveAttach()
		r.expectChannels("orders", "billing")
	})
}

// A session remembers an UNREGISTER for new views only until it has settled and everything is applied.
func TestAppliedUnregisterIsForgotten(t *testing.T) {
	run(t, func(r *replica) {
		s := r.connect(1, "orders")
		s.Ping()
		r.unregister(s, "orders")
		time.Sleep(time.Second)
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.unregistered) > 0 {
			t.Errorf("the session remembers %v", s.unregistered)
		}
	})
}

// The loop over a session's changes ends early if the journal refuses one. An iterator that went on would panic.
func TestPresentStopsWhenAsked(t *testing.T) {
	run(t, func(r *replica) {
		s := r.connect(1, "orders", "other")
		s.Ping()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.active = false
		for want := 1; want <= 4; want++ {
			calls := 0
			s.present(func(fsm.Change) bool {
				calls++
				return calls < want
			})
			if calls != want {
				t.Errorf("%d changes, want %d", calls, want)
			}
		}
	})
}

// The limits must learn of an UNREGISTER that never reaches the journal.
func TestHeldUnregisterIsReported(t *testing.T) {
	run(t, func(r *replica) {
		var got name
		r.cfg.Sessions.cfg.Unregistered = func(topic, channel string) { got = name{topic, channel} }
		r.isolate()
		r.unregister(r.connect(1, "orders"), "orders")
		if got != (name{topic: "orders"}) {
			t.Errorf("the reported name is %v", got)
		}
	})
}

// A read waits for every kind of change that unlists an nsqd, even if no client does.
func TestReadWaitsForARemoval(t *testing.T) {
	for _, remove := range []func(*Session){
		(*Session).Close,
		func(s *Session) { s.Unregister("orders", "") },
		func(s *Session) { s.addSilence(2*inactive, inactive) },
	} {
		run(t, func(r *replica) {
			s := r.connect(1, "orders")
			time.Sleep(time.Second)
			r.set(&r.stalled, true)
			remove(s)
			time.AfterFunc(removalWait/2, func() { r.set(&r.stalled, false) })
			r.expect(0, "orders")
		})
	}
}

// A replica whose disk keeps Raft from starting serves what it could read, without waiting to be stuck.
func TestStoredRegistryIsServedAtOnce(t *testing.T) {
	run(t, func(before *replica) {
		before.atPeer(fsm.CreateChannel("orders", "billing"))
		r := start(before.t, 2, nil)
		r.ServeStored(before.cfg.Registry.State())
		r.expectChannels("orders", "billing")
	})
}

// A tombstone from the disk keeps its age, whether the stored registry has it or only the log that follows.
func TestStoredTombstoneKeepsItsAge(t *testing.T) {
	run(t, func(before *replica) {
		before.connectToPeer(1, "orders", "clicks")
		before.atPeer(fsm.Tombstone("orders", nodeOf(1)))
		stored := before.cfg.Registry.State()
		before.atPeer(fsm.Tombstone("clicks", nodeOf(1)))
		before.setConnected(false)
		time.Sleep(lifetime - 5*time.Second)

		r := start(before.t, 2, slices.Clone(before.log))
		for position, at := range before.appendedAt {
			r.setAppendedAt(position, at)
		}
		r.stepping.Lock()
		r.cfg.TombstoneSince = func(state *fsm.State, e fsm.Event) time.Time {
			if found := state.History(history.Filter{Kind: history.Tombstoned, Topic: e.Topic}); len(found) > 0 {
				return found[0].Time
			}
			return time.Now()
		}
		r.stepping.Unlock()
		r.ServeStored(stored)
		r.expect(0, "orders")
		r.expect(0, "clicks")
		time.Sleep(6 * time.Second)
		r.expect(0, "orders", 1)
		r.expect(0, "clicks", 1)
	})
}

// However often the registry changes, it is copied only once in minViewAge.
func TestViewIsNotRebuiltAtEveryStep(t *testing.T) {
	run(t, func(r *replica) {
		r.stayRejoining()
		const steps = 10
		indexes := make(map[uint64]bool)
		for range steps {
			r.command(fsm.RaiseFormat(fsm.MaxFormat))
			synctest.Sleep(period)
			indexes[r.origin.Load().index] = true
		}
		if most := 1 + int(steps*period/minViewAge); len(indexes) < 2 || len(indexes) > most {
			t.Errorf("%d views, want 2 to %d", len(indexes), most)
		}
	})
}

// The replica switches to the view as soon as a read could no longer find every pending registration.
func TestBacklogSwitchesToTheView(t *testing.T) {
	run(t, func(r *replica) {
		r.set(&r.stalled, true)
		s := r.connect(1, "first")
		for r.cfg.Journal.FromClients() < journal.MaxScan {
			s.Register("t", "")
		}
		r.expect(period, "first", 1)
		r.expectPhase(replicating)
		r.connect(2)
		r.expect(2*period, "first", 1)
		r.expectPhase(alone)
	})
}

// Raising the view's format causes an event whose ID is that format, and which ends no tombstone with that ID.
func TestTombstoneOfAnOlderFormatExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored, feed := fsm.New(), NewFeed("self", "r1", 1)
		feed.Add(fsm.Register(feed.Add(fsm.OpenSession(infoOf(1))), "orders", ""))
		for range fsm.MaxFormat - 1 { // The session has the ID 1.
			feed.Add(fsm.Tombstone("orders", nodeOf(1)))
		}
		entries, _ := feed.Take()
		stored.Apply(1, entries[0])
		r := start(t, 2, nil)
		r.ServeStored(stored.State())
		r.expect(0, "orders")
		time.Sleep(lifetime + 2*period)
		r.expect(0, "orders", 1)
	})
}

// Only a change that lists an nsqd in fewer places outranks what the replica knows of it second-hand.
func TestFeedNotesRemovals(t *testing.T) {
	nsqd := infoOf(1).Producer()
	for c, want := range map[fsm.Change][]Removal{
		fsm.Register(1, "orders", ""):   nil,
		fsm.SetActive(1, true):          nil,
		fsm.Detach(1):                   nil,
		fsm.Unregister(1, "orders", ""): {{Producer: nsqd}},
		fsm.SetActive(1, false):         {{Producer: nsqd}},
		fsm.CloseSession(1):             {{Producer: nsqd, Closed: true}},
	} {
		f := NewFeed("self", "r1", 1)
		f.noteRemoval(infoOf(1), c)
		if _, got := f.Take(); !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, want %v", c, got, want)
		}
	}
}

// Other components decide by these conditions, from the start of a replica through an outage.
func TestConditions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, 1, nil)
		type conditions struct{ serves, catchingUp, withholds, outdated, starting bool }
		expect := func(when string, want conditions) {
			t.Helper()
			_, outdated := r.Outdated()
			got := conditions{r.Serves(), r.IsCatchingUp(), r.cfg.Sessions.Withholds(), outdated, r.Starting()}
			if got != want {
				t.Errorf("%s: got %+v, want %+v", when, got, want)
			}
		}
		expect("at the start", conditions{catchingUp: true})
		r.isolate()
		expect("with a blank view", conditions{catchingUp: true, withholds: true})
		r.installSnapshot()
		expect("behind its first snapshot", conditions{false, true, true, true, true})
		r.setConnected(true)
		time.Sleep(time.Second)
		expect("replicating", conditions{serves: true})
		r.isolate()
		r.connect(1)
		r.atPeer(fsm.CreateTopic("other"))
		r.installSnapshot()
		expect("behind a later snapshot", conditions{serves: true, catchingUp: true, withholds: true, outdated: true})
		r.stepping.Lock()
		r.rejoin()
		r.stepping.Unlock()
		expect("rejoining", conditions{serves: true, withholds: true, outdated: true})
	})
}

// A read lists a pending nsqd without topics, and one that has kept the topic of a pending channel. It takes no
// other pending change for an addition.
func TestReadAddsOnlyPendingAdditions(t *testing.T) {
	run(t, func(r *replica) {
		r.set(&r.stalled, true)
		r.connect(1)
		s := r.connect(2)
		r.register(s, "orders", "tail#ephemeral")
		s.Unregister("orders", "tail#ephemeral")
		s.Unregister("unknown", "")
		Unlist(infoOf(3), func(c fsm.Change) uint64 { number, _ := r.cfg.Journal.Append(c, nil); return number })
		state, _ := r.Read(r.t.Context(), "")
		if got := fmt.Sprint(len(state.Producers()), state.TopicNames()); got != "2 [orders]" {
			t.Errorf("the number of nsqds and the topics are %s", got)
		}
		r.expect(0, "orders", 2)
		r.expectChannels("orders")
	})
}

// A read that waits in vain tells later ones not to, unless it is the client that has gone.
func TestReadGivesUpOnARemoval(t *testing.T) {
	for timeout, want := range map[time.Duration]bool{removalWait - 1: false, removalWait + 1: true} {
		run(t, func(r *replica) {
			r.set(&r.stalled, true)
			r.connect(1).Close()
			ctx, cancel := context.WithTimeout(r.t.Context(), timeout)
			defer cancel()
			if r.Read(ctx, ""); r.cfg.Journal.Overdue() != want {
				t.Errorf("the client waits for %s: overdue %v", timeout, !want)
			}
		})
	}
}

// The registry would reject an entry with too many changes or bytes, and the view would lose them all.
func TestFeedSplitsItsEntries(t *testing.T) {
	for count, c := range map[int]fsm.Change{
		fsm.MaxBatch:                 fsm.CreateTopic("t"),
		fsm.MaxEntryBytes/60_000 + 1: fsm.OpenSession(largeNsqd(1)),
	} {
		f := NewFeed("self", "r1", 1)
		for range count {
			f.Add(c)
		}
		entries, _ := f.Take()
		for _, entry := range entries {
			if _, err := fsm.CheckBatch(entry); err != nil {
				t.Error(err)
			}
		}
	}
}

// A Settle would drop the orphans that have the names which are held back, so it is held back too. An nsqd that
// came and went is withdrawn altogether.
func TestHoldingQueuesNoAddition(t *testing.T) {
	run(t, func(r *replica) {
		early, late := r.connect(1), r.connect(2)
		time.Sleep(period)
		r.setConnected(false)
		early.Ping()
		stopped := r.connect(3, "orders")
		stopped.Close()
		r.isolate()
		late.Ping()
		checkQueued(t, r.cfg.Journal, fsm.CloseSession(stopped.Number()), fsm.Settle(0)) // The last is the probe.
	})
}
