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
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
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
	if err := l.ProposeFor(h, h.AppendEntry(nil, 4, changes))(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// In its first minutes, a leader establishes its term, raises the log format, promotes a new
// replica, and declares a replica lost that stops responding to heartbeats. The lost replica's
// nsqds stay listed for the grace period.
func TestRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.registers(t, "z")
		both := func(ctx context.Context) {
			go func() { _ = l.WatchOrphans(ctx) }()
			_ = l.Run(ctx)
		}
		l.Tombstones.Restore(l.registry.State())
		listed := func() int { return l.registry.Head().Counts().Producers }
		hidden := func() (n int) {
			for range l.registry.State().Tombstones {
				n++
			}
			return n
		}
		during(t, both, func() {
			time.Sleep(time.Second)
			if _, established := l.leadership.Term().Established(); !established ||
				l.registry.Head().Format() != KnownFormat {
				t.Errorf("established %v, format %d", established, l.registry.Head().Format())
			}
			l.newcomer(t, "new")
			time.Sleep(10 * time.Second)
			if !l.servers.Voters()["new"] {
				t.Errorf("servers %v", l.servers.All())
			}
			before := l.applied.Load()
			time.Sleep(idleCheckpoint + time.Second)
			if after := l.registry.Head().Index(); after != before+1 {
				t.Errorf("%d entries in %s, want a checkpoint", after-before, idleCheckpoint)
			}
			if hidden() != 1 {
				t.Error("the tombstone was cleared before its lifetime expired")
			}
			for range 8 { // Each iteration is a failed heartbeat.
				l.peers.Heartbeat("z", errors.New("no response"))
				time.Sleep(l.cfg.RaftTimeout)
			}
			if z, _ := l.registry.Head().Replica("z"); !z.Lost || listed() != 1 || hidden() != 0 {
				t.Errorf("%+v, %d nsqds are listed, %d hidden", z, listed(), hidden())
			}
			time.Sleep(l.cfg.ReplicaGrace - 5*time.Second)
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
		if err := l.ProposeFor(h, h.AppendEntry(nil, 0, nil))(t.Context()); !errors.Is(err, rpc.ErrRefused) {
			t.Errorf("an incarnation that cannot follow: %v", err)
		}
		if err := l.Propose(fsm.EncodeCommands(fsm.RaiseFormat(1)))(t.Context()); !errors.Is(err, errFormat) {
			t.Errorf("a format that is not in force: %v", err)
		}
		h.Incarnation = 0
		var fenced *fsm.IncarnationError
		if err := l.Propose(h.AppendEntry(nil, 0, nil))(t.Context()); !errors.As(err, &fenced) {
			t.Errorf("an earlier incarnation: %v", err)
		}
		many := make([]fsm.Change, journal.MaxBatchChanges+1)
		for i := range many {
			many[i] = fsm.LoseReplica(fmt.Sprint(i), 1)
		}
		before := l.registry.Head().Index()
		if !l.ProposeCommands(many...) || l.registry.Head().Index() != before+2 {
			t.Errorf("%d entries, want 2", l.registry.Head().Index()-before)
		}
		if _, err := l.Transfer(t.Context(), "z"); err != nil {
			t.Fatal(err)
		}
		if err := l.Propose(fsm.EncodeCommands(many[0]))(t.Context()); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("not the leader: %v", err)
		}
		if l.ProposeCommands(many...) {
			t.Error("commands of a follower are committed")
		}
	})
}

// Autopilot's decisions are validated again, because they are based on older state.
func TestPilotRaft(t *testing.T) {
	for name, c := range map[string]struct {
		off    string // off is a replica that does not respond.
		change func(raft.ServerID, *leading) raft.IndexFuture
		id     string
		ok     bool
	}{
		"promote":                          {"", promote, "new", true},
		"promote one that is off":          {"new", promote, "new", false},
		"promote, and another is off":      {"z", promote, "new", true},
		"demote":                           {"", demote, "z", true},
		"demote, and too few would remain": {"y", demote, "z", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "y", "z")
				l.newcomer(t, "new")
				l.addNonvoter(t, "new")
				delete(l.others, c.off)
				before := l.servers.Voters()[c.id]
				if err := c.change(raft.ServerID(c.id), l).Error(); (err == nil) != c.ok ||
					(l.servers.Voters()[c.id] != before) != c.ok {
					t.Errorf("error %v, voters %v", err, l.servers.Voters())
				}
			})
		})
	}
}

func promote(id raft.ServerID, l *leading) raft.IndexFuture {
	return l.PilotRaft().AddVoter(id, raft.ServerAddress(id), 0, time.Minute)
}

func demote(id raft.ServerID, l *leading) raft.IndexFuture {
	return l.PilotRaft().DemoteVoter(id, 0, time.Minute)
}
