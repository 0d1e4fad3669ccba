package duties

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/cluster/internal/proposals"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// registers adds a replica to the registry, along with an nsqd that is tombstoned for its one
// topic.
func (l *leading) registers(t *testing.T, id string) {
	t.Helper()
	var changes []byte
	for _, c := range []fsm.Change{fsm.OpenReplica(id), fsm.OpenSession(nsqd(1)),
		fsm.Register(2, "topic", ""), fsm.Tombstone("topic", "nsqd-1:4151")} {
		changes = fsm.AppendChange(changes, &c)
	}
	h := fsm.Header{Replica: id, Incarnation: 1, First: 1}
	if err := l.Proposer.Propose(h.AppendEntry(nil, 4, changes))(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// In its first minutes, a leader establishes its term, raises the log format, and declares a
// replica lost that stops responding to heartbeats. The lost replica's nsqds
// stay listed for the grace period.
func TestRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.registers(t, "z")
		both := func(ctx context.Context) {
			go func() { _ = l.WatchOrphans(ctx) }()
			_ = l.Run(ctx)
		}
		l.Tombstones.Restore(l.Registry.State())
		listed := func() int { return l.Registry.Head().Counts().Producers }
		hidden := func() (n int) {
			for range l.Registry.State().Tombstones {
				n++
			}
			return n
		}
		leadertest.During(t, both, func() {
			time.Sleep(time.Second)
			if _, established := l.Leadership.Term().Established(); !established ||
				l.Registry.Head().Format() != KnownFormat {
				t.Errorf("established %v, format %d", established, l.Registry.Head().Format())
			}
			time.Sleep(10 * time.Second)
			before := l.Applied.Load()
			time.Sleep(idleCheckpoint + time.Second)
			if after := l.Registry.Head().Index(); after != before+1 {
				t.Errorf("%d entries in %s, want a checkpoint", after-before, idleCheckpoint)
			}
			if hidden() != 1 {
				t.Error("the tombstone was cleared before its lifetime expired")
			}
			for range 8 { // Each iteration is a failed heartbeat.
				l.Peers.Heartbeat("z", errors.New("no response"))
				time.Sleep(l.RaftTimeout)
			}
			if z, _ := l.Registry.Head().Replica("z"); !z.Lost || listed() != 1 || hidden() != 0 {
				t.Errorf("%+v, %d nsqds are listed, %d hidden", z, listed(), hidden())
			}
			time.Sleep(l.ReplicaGrace - 5*time.Second)
			if listed() != 1 {
				t.Error("the replica's nsqd was unlisted before the grace period expired")
			}
			time.Sleep(10 * time.Second)
			if listed() != 0 {
				t.Error("the replica's nsqd is still listed after the grace period")
			}
		})
	})
}

// Propose rejects an entry that cannot or must not be committed.
func TestPropose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "z")
		l.registers(t, "y")
		h := fsm.Header{Replica: "y", Incarnation: 1 << 62, First: 1}
		if err := l.Proposer.ProposeFor(h, h.AppendEntry(nil, 0, nil))(t.Context()); !errors.Is(err, rpc.ErrRejected) {
			t.Errorf("an incarnation that cannot follow: %v", err)
		}
		raise := fsm.EncodeCommands(fsm.RaiseFormat(1))
		if err := l.Proposer.Propose(raise)(t.Context()); !errors.Is(err, proposals.ErrFormat) {
			t.Errorf("a format that is not in force: %v", err)
		}
		h.Incarnation = 0
		var fenced *fsm.IncarnationError
		if err := l.Proposer.Propose(h.AppendEntry(nil, 0, nil))(t.Context()); !errors.As(err, &fenced) {
			t.Errorf("an earlier incarnation: %v", err)
		}
		many := make([]fsm.Change, journal.MaxBatchChanges+1)
		for i := range many {
			many[i] = fsm.LoseReplica(fmt.Sprint(i), 1)
		}
		before := l.Registry.Head().Index()
		if !l.ProposeCommands(many...) || l.Registry.Head().Index() != before+2 {
			t.Errorf("%d entries, want 2", l.Registry.Head().Index()-before)
		}
		if err := l.Raft.LeadershipTransferToServer("z", "z").Error(); err != nil {
			t.Fatal(err)
		}
		if err := l.Proposer.Propose(fsm.EncodeCommands(many[0]))(t.Context()); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("not the leader: %v", err)
		}
		if l.ProposeCommands(many...) {
			t.Error("commands of a follower are committed")
		}
	})
}

// A term is established once one of its entries commits, but not if the term ends first.
func TestEstablish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		term := l.Leadership.Term()
		if _, is := term.Established(); is {
			t.Error("established before a commit")
		}
		done := l.establish(t.Context(), term)
		if _, is := term.Established(); !is || !done {
			t.Errorf("after a commit: established = %v, result = %v; want both true", is, done)
		}
		term.Suspend()
		l.Cuts("y")
		l.Cuts("z")
		if l.establish(t.Context(), term) {
			t.Error("established without a majority")
		}
		if _, is := term.Established(); is {
			t.Error("the term is still established after leadership was lost")
		}
	})
}

// electedAt is a fake Raft that has no leader until "me" is elected at this time.
type electedAt time.Time

func (electedAt) CurrentTerm() uint64 { return 1 }

func (e electedAt) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	if time.Now().Before(time.Time(e)) {
		return "", ""
	}
	return "me", "me"
}

// No nsqd can register without a leader, so an outage does not use up the grace period.
func TestNothingExpiresDuringAnOutage(t *testing.T) {
	for _, partial := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l, r, j := leads(t), newScriptedRegistry(t), journal.New("me", 1)
			s := r.connect("a", 4150)
			r.send(fsm.Register(s, "t#ephemeral", ""), fsm.CloseSession(s))
			r.send(fsm.Detach(r.connect("b", 4150)))
			outage := 2 * l.ReplicaGrace
			l.Local, l.Leader.Registry = fakeLocal{partial: partial}, r.Registry
			l.Leadership = servers.NewLeadership("me", electedAt(time.Now().Add(outage)))
			if err := l.Proposer.ProposeUnchecked(fsm.EncodeCommands(fsm.RaiseFormat(1)))(t.Context()); err != nil {
				t.Fatal(err)
			}
			before := l.Raft.LastIndex()
			expect := func(after time.Duration, want bool) {
				time.Sleep(after)
				if names, orphans := j.Newest() > 0, l.Raft.LastIndex() > before; names != want || orphans != want {
					t.Errorf("partial = %t: names expire = %t, orphans = %t, want %t", partial, names, orphans, want)
				}
			}
			go func() { _ = l.ForgetUnused(t.Context(), j) }()
			leadertest.During(t, func(ctx context.Context) { _ = l.WatchOrphans(ctx) }, func() {
				expect(outage+l.ReplicaGrace*9/10, false)
				expect(l.ReplicaGrace*2/10, true)
			})
		})
	}
}

// Tombstones and drains last their full time, even if nothing records when they began.
func TestUnknownAgeCountsAsNew(t *testing.T) {
	r := newScriptedRegistry(t)
	if now := time.Now(); TombstoneSetAt(r.State(), fsm.Event{Topic: "t"}).Before(now) {
		t.Error("a tombstone without a record counts as old")
	}
	s := r.connect("a", 4150)
	r.send(fsm.Drain("a:4151", ""), fsm.CloseSession(s))
	const nearlyADay = 24*time.Hour - time.Second
	ages := absenceAges(nil).advance(r.State(), nearlyADay).advance(r.State(), nearlyADay)
	if due := ages.due(r.State()); len(due) > 0 {
		t.Errorf("due: %+v", due)
	}
	s = r.connect("a", 4150)
	ages = ages.advance(r.State(), time.Second)
	r.send(fsm.CloseSession(s))
	if due := ages.advance(r.State(), time.Hour).due(r.State()); len(due) > 0 {
		t.Errorf("due after the nsqd was back: %+v", due)
	}
}
