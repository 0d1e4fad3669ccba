package duties

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func (l *leading) addsNonvoter(t *testing.T, id string) {
	t.Helper()
	l.newcomer(t, id)
	if waits := l.ReconcileMember(t.Context(), l.member(id, id)); waits != (Admission{}) {
		t.Fatalf("%s was not added: %+v", id, waits)
	}
}

func (l *leading) wantServers(t *testing.T, want string) {
	t.Helper()
	if got := fmt.Sprint(l.servers.OtherServers()); got != want {
		t.Errorf("other servers are %s, want %s", got, want)
	}
}

func TestDefaultCleanup(t *testing.T) {
	five := []string{"w", "x", "y", "z"}
	for name, c := range map[string]struct {
		voters, dead []string
		expect       int
		soon, later  string // the other servers after two seconds, and after a minute
	}{
		"one of three":          {[]string{"y", "z"}, []string{"z"}, 3, "[y z]", "[y z]"},
		"one of four":           {[]string{"x", "y", "z"}, []string{"z"}, 3, "[x y]", "[x y]"},
		"one of five":           {five, []string{"z"}, 3, "[w x y z]", "[w x y z]"},
		"two of five, oversize": {five, []string{"y", "z"}, 3, "[w x y z]", "[w x]"},
		"two of five":           {five, []string{"y", "z"}, 5, "[w x y z]", "[w x y z]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, c.voters...)
				l.cfg.DeadAfter = 0
				l.cfg.BootstrapExpect = c.expect
				for _, id := range c.dead {
					l.kills(t, id)
				}
				during(t, func(ctx context.Context) { _ = l.CleanUpDeadServers(ctx) }, func() {
					time.Sleep(2 * time.Second)
					l.wantServers(t, c.soon)
					time.Sleep(time.Minute)
					l.wantServers(t, c.later)
				})
			})
		})
	}
}

func TestDeadNonvoterIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t)
		l.cfg.DeadAfter = time.Minute
		l.addsNonvoter(t, "reader")
		l.kills(t, "reader")
		during(t, func(ctx context.Context) { _ = l.CleanUpDeadServers(ctx) }, func() {
			time.Sleep(nonvoterDeadAfter - time.Minute)
			l.wantServers(t, "[reader]")
			time.Sleep(2 * time.Minute)
			l.wantServers(t, "[]")
		})
	})
}

// A machine that was just switched off does not count as dead yet, but must not stay in the quorum.
func TestPromotionReplacesUnresponsiveVoter(t *testing.T) {
	for name, c := range map[string]struct {
		deadAfter time.Duration
		off       bool
		want      string
	}{
		"a voter is off":       {0, true, "[new y]"},
		"all voters respond":   {0, false, "[new y z]"},
		"explicit -dead-after": {time.Minute, true, "[new y z]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "y", "z")
				l.cfg.DeadAfter = c.deadAfter
				l.addsNonvoter(t, "new")
				if c.off {
					l.cuts("z")
				}
				if err := l.PilotRaft().AddVoter("new", "new", 0, time.Minute).Error(); err != nil {
					t.Fatal(err)
				}
				l.wantServers(t, c.want)
				if l.servers.All()["new"].Suffrage != raft.Voter {
					t.Error("the new replica does not vote")
				}
			})
		})
	}
}

// When all replicas stop at once, only the first gives up its vote.
func TestOnlySurplusVotersResign(t *testing.T) {
	for deadAfter, want := range map[time.Duration]string{0: "[x y]", time.Minute: "[x y z]"} {
		synctest.Test(t, func(t *testing.T) {
			l := leads(t, "x", "y", "z")
			l.cfg.DeadAfter = deadAfter
			for _, id := range []string{"z", "y", "x"} {
				_, _ = l.handle(t.Context(), Request{Verb: verbResign, ID: id})
			}
			during(t, l.reconcileMembers, func() { time.Sleep(2*time.Second + AdmissionPeriod/2) })
			l.wantServers(t, want)
		})
	}
}

// A replica of an unrelated cluster may have the name of a dead voter by coincidence.
func TestNamesakeStaysUnlessNewcomerConsents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.hasKeys(t) // The fake newcomer does not accept keys.
		l.kills(t, "z")
		l.newcomer(t, "new")
		if waits := l.ReconcileMember(t.Context(), l.member("new", "z")); waits.Delayed == "" {
			t.Errorf("admission: %+v", waits)
		}
		l.wantServers(t, "[y z]")
	})
}

// A script that replaces a machine and then removes the old replica must not fail if the leader has
// already removed it.
func TestRemovingAFormerMemberSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "x", "y", "z")
		opened := fsm.Header{Replica: "z", Incarnation: 1, First: 1}
		entry := opened.AppendEntry(nil, 1, fsm.AppendChange(nil, new(fsm.OpenReplica("z"))))
		if err := l.raft.Apply(entry, time.Minute).Error(); err != nil {
			t.Fatal(err)
		}
		l.kills(t, "z")
		l.RemoveDeadServer(t.Context(), "z")
		l.wantServers(t, "[x y]")
		for name, id := range map[string]string{"z": "", "": "z"} {
			if removed, err := l.Remove(t.Context(), name, id); removed != "z" || err != nil {
				t.Errorf("name %q, id %q: removed %q, error %v", name, id, removed, err)
			}
		}
	})
}

func TestLeavingLeaderAdmitsNoReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t)
		me := l.member("me", "me")
		me.Left = true
		l.members.Put(me)
		l.newcomer(t, "new")
		l.ReconcileMember(t.Context(), l.member("new", "new"))
		l.wantServers(t, "[]")
	})
}
