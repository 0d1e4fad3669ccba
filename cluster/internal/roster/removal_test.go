package roster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// A replica is removed if it is dead or leaving, and the rest have a quorum without it. With force,
// dead voters are removed first if that is needed for the quorum.
func TestRemove(t *testing.T) {
	dead := func(ids ...string) func(*testing.T, *leading) {
		return func(t *testing.T, l *leading) {
			for _, id := range ids {
				l.Kills(t, id)
			}
		}
	}
	paused := func(id string) func(*testing.T, *leading) {
		return func(_ *testing.T, l *leading) { l.Cuts(id) }
	}
	all := []string{"w", "x", "y", "z"}
	for name, c := range map[string]struct {
		voters  []string // voters excludes the leader.
		before  func(*testing.T, *leading)
		request Request
		servers string // servers lists the other servers that remain.
		err     string
	}{
		"a dead one": {all, dead("z"), Request{ID: "z"}, "[w x y]", ""},
		"by name":    {all, dead("z"), Request{Name: "z"}, "[w x y]", ""},
		"one that is alive": {all, nil, Request{ID: "z"}, "[w x y z]",
			"remove replica z: replica z is alive"},
		"one that may be paused": {all, paused("z"), Request{ID: "z"}, "[w x y z]", "may just be paused"},
		"no such name": {all, nil, Request{Name: "?"}, "[w x y z]",
			"no replica in this cluster is called ?"},
		"once more":       {all, nil, Request{ID: "gone"}, "[w x y z]", ""},
		"one that leaves": {all, nil, Request{ID: "z", Leaving: true}, "[w x y]", ""},
		"one that leaves too few": {[]string{"y", "z"}, dead("y"), Request{ID: "z", Leaving: true},
			"[y z]", "would leave 2 voters"},
		"the same, by force": {[]string{"y", "z"}, dead("y"),
			Request{ID: "z", Leaving: true, Force: true}, "[]", ""},
		"by force, beside a paused one": {[]string{"y", "z"}, paused("y"),
			Request{ID: "z", Leaving: true, Force: true}, "[y z]", "would leave 2 voters"},
		"by force, and enough would stay": {all, dead("y"), Request{ID: "z", Leaving: true, Force: true},
			"[w x y]", ""},
		"one that is alive, by force": {[]string{"y", "z"}, dead("y"), Request{ID: "z", Force: true},
			"[y z]", "replica z is alive"},
		"by force, and the dead one is not enough": {
			[]string{"u", "v", "w", "x", "y", "z"},
			func(t *testing.T, l *leading) {
				l.Kills(t, "y")
				for _, id := range []string{"v", "w", "x"} {
					delete(l.Others, id) // RPCs fail, but Raft still reaches it.
				}
			},
			Request{ID: "z", Leaving: true, Force: true}, "[u v w x y z]", "would leave 6 voters",
		},
		"force removes no more than it must": {all, dead("x", "y"), Request{ID: "z", Leaving: true, Force: true},
			"[w y]", ""},
		"force removes no others for a dead one": {
			all,
			func(t *testing.T, l *leading) {
				dead("y", "z")(t, l)
				delete(l.Others, "x")
			},
			Request{ID: "z", Force: true}, "[w x y z]", "would leave 4 voters",
		},
		"a non-voter, whichever voters respond": {
			[]string{"z"},
			func(t *testing.T, l *leading) {
				l.addsNonvoter(t, "new")
				delete(l.Others, "z")
			},
			Request{ID: "new", Leaving: true}, "[z]", "",
		},
		"the only one that votes": {nil, nil, Request{ID: "me", Leaving: true}, "[]", "is the only voter"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, c.voters...)
				if c.before != nil {
					c.before(t, l)
				}
				c.request.Verb = verbRemove
				id, err := l.handle(t.Context(), c.request)
				if left := fmt.Sprint(l.Servers.OtherServers()); left != c.servers ||
					(err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
					t.Errorf("removed %q, error %v, left are %s; want error %q, %s", id, err, left, c.err, c.servers)
				}
				if _, leaves := l.Leaving.Load(c.request.ID); leaves != (c.request.Leaving && err == nil) {
					t.Errorf("replica is marked as leaving: %v, want the opposite", leaves)
				}
			})
		})
	}
}

// A removal that is not committed may still be undone by the next leader, so repeating it must not
// report success.
func TestRepeatedRemovalWaitsForCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.Cuts("y")
		l.Raft.RemoveServer("z", 0, 0)
		synctest.Wait()
		if _, in := l.Servers.All()["z"]; in {
			t.Fatal("the first removal is not in the log")
		}
		if err := l.RemoveReplica(t.Context(), Request{ID: "z", Leaving: true}); err == nil {
			t.Error("the removal succeeded without a quorum")
		}
	})
}

// A replica that never learns of its removal keeps running, and waits to be added again.
func TestReplicaThatFailsToLeaveIsAddedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.Newcomer(t, "new")
		if err := l.RemoveReplica(t.Context(), Request{ID: "new", Leaving: true}); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			wait  time.Duration
			added bool
		}{{requestTimeout, false}, {2 * requestTimeout, true}} {
			leadertest.During(t, l.reconcileMembers, func() { time.Sleep(c.wait) })
			if _, added := l.Servers.All()["new"]; added != c.added {
				t.Errorf("after another %s: added = %v, want %v", c.wait, added, c.added)
			}
		}
	})
}

// An admission that was already under way must not undo the removal of a replica that is leaving.
func TestAdmissionYieldsToLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.Newcomer(t, "new")
		m, _ := l.Members.Get("new")
		if err := l.RemoveReplica(t.Context(), Request{ID: "new", Leaving: true}); err != nil {
			t.Fatal(err)
		}
		if err := l.prepareAdmission(t.Context(), m, nil); err == nil {
			t.Error("the replica may be added")
		}
	})
}

// An operator identifies a replica by name, by ID, or by both.
func TestRemoveByNameOrID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "w", "x", "y", "z")
		l.Kills(t, "z")
		for _, c := range []struct {
			name, id string
			err      error
		}{{"y", "z", api.ErrNoSuchReplica}, {"", "?", api.ErrNoSuchReplica}, {"?", "", api.ErrNoSuchReplica},
			{"y", "", api.ErrRejected}, {"z", "z", nil}} {
			removed, err := l.Remove(t.Context(), c.name, c.id)
			if !errors.Is(err, c.err) || err == nil && removed != "z" {
				t.Errorf("name %q, id %q: removed %q, error %v; want %v", c.name, c.id, removed, err, c.err)
			}
		}
	})
}

// A dead voter stays unless a majority of the rest responds, because its removal could not be
// committed.
func TestNoRemovalWithoutAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "x", "y", "z")
		l.Kills(t, "z")
		for _, id := range []string{"x", "y"} {
			delete(l.Others, id) // RPCs fail, but Raft still reaches it.
		}
		l.RemoveDeadServer(t.Context(), "z")
		l.DeadAfter = 0
		_ = l.resign(t.Context(), "z")
		if servers := l.Servers.OtherServers(); len(servers) != 3 {
			t.Errorf("left are %v", servers)
		}
	})
}

// A voter that has been dead for DeadAfter is removed if it has a replacement and the rest have a
// quorum.
func TestDeadVotersAreReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		voters, dead []string
		servers      string // servers lists the other servers that remain.
	}{
		"one of four":  {[]string{"x", "y", "z"}, []string{"z"}, "[x y]"},
		"one of three": {[]string{"y", "z"}, []string{"z"}, "[y z]"},
		"two of six":   {[]string{"v", "w", "x", "y", "z"}, []string{"y", "z"}, "[v w x z]"},
		"none":         {[]string{"x", "y", "z"}, nil, "[x y z]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, c.voters...)
				for _, id := range c.dead {
					l.Kills(t, id)
				}
				leadertest.During(t, func(ctx context.Context) { _ = l.CleanUpDeadServers(ctx) }, func() {
					time.Sleep(l.DeadAfter - time.Second)
					if left := l.Servers.OtherServers(); len(left) != len(c.voters) {
						t.Errorf("too early: %v are left", left)
					}
					time.Sleep(10 * time.Second)
				})
				if left := fmt.Sprint(l.Servers.OtherServers()); left != c.servers {
					t.Errorf("left are %s, want %s", left, c.servers)
				}
				for _, id := range l.Servers.OtherServers() {
					l.RemoveDeadServer(t.Context(), id)
				}
				if left := fmt.Sprint(l.Servers.OtherServers()); left != c.servers {
					t.Errorf("a live replica was removed: remaining servers are %s", left)
				}
				l.wantKeptOrMissed(t, len(c.voters))
			})
		})
	}
}
