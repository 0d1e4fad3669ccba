package roster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/raftleader"
)

func (l *leading) addsNonvoter(t *testing.T, id string) {
	t.Helper()
	l.Newcomer(t, id)
	if waits := l.ReconcileMember(t.Context(), l.Member(id, id)); waits != (Admission{}) {
		t.Fatalf("%s was not added: %+v", id, waits)
	}
}

func (l *leading) wantServers(t *testing.T, want string) {
	t.Helper()
	if got := fmt.Sprint(l.Servers.OtherServers()); got != want {
		t.Errorf("other servers are %s, want %s", got, want)
	}
}

// wantKeptOrMissed checks that each of the other servers is either still there or reported as missed.
func (l *leading) wantKeptOrMissed(t *testing.T, want int) {
	t.Helper()
	if kept, missed := l.Servers.OtherServers(), idsOf(l.Peers.Turnover().Missed); len(kept)+len(missed) != want {
		t.Errorf("%v were kept and %v are missed, want %d in all", kept, missed, want)
	}
}

// The leader removes a dead voter only if the cluster then tolerates as many failures as before.
func TestCleanupKeepsFaultTolerance(t *testing.T) {
	five := []string{"w", "x", "y", "z"}
	for name, c := range map[string]struct {
		voters, dead []string
		want         string // the other servers
	}{
		"one of three": {[]string{"y", "z"}, []string{"z"}, "[y z]"},
		"one of four":  {[]string{"x", "y", "z"}, []string{"z"}, "[x y]"},
		"one of five":  {five, []string{"z"}, "[w x y z]"},
		"two of five":  {five, []string{"y", "z"}, "[w x y z]"},
		"two of six":   {[]string{"v", "w", "x", "y", "z"}, []string{"y", "z"}, "[v w x z]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, c.voters...)
				l.DeadAfter = 0
				for _, id := range c.dead {
					l.Kills(t, id)
				}
				leadertest.During(t, func(ctx context.Context) { _ = l.CleanUpDeadServers(ctx) }, func() {
					time.Sleep(2 * time.Second)
					l.wantServers(t, c.want)
					time.Sleep(time.Minute)
					l.wantServers(t, c.want)
				})
			})
		})
	}
}

// A dead non-voter stays for an hour, or for -dead-after if that is longer.
func TestDeadNonvoterIsRemoved(t *testing.T) {
	for _, deadAfter := range []time.Duration{time.Minute, 65 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			l := leads(t)
			l.DeadAfter = deadAfter
			l.addsNonvoter(t, "reader")
			l.Kills(t, "reader")
			leadertest.During(t, func(ctx context.Context) { _ = l.CleanUpDeadServers(ctx) }, func() {
				time.Sleep(max(time.Hour, deadAfter) - time.Minute)
				l.wantServers(t, "[reader]")
				time.Sleep(2 * time.Minute)
				l.wantServers(t, "[]")
			})
		})
	}
}

// Every way to remove a dead server checks at the last moment that it is dead.
func TestOnlyDeadServersAreRemoved(t *testing.T) {
	for _, id := range []string{"z", "reader"} {
		for _, paused := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "x", "y", "z")
				l.addsNonvoter(t, "reader")
				if paused {
					l.Cuts(id)
				}
				l.RemoveDeadServer(t.Context(), id)
				_, _ = l.handle(t.Context(), Request{Verb: verbRemove, ID: id, Force: true})
				if l.prepareAdmission(t.Context(), l.Member("new", id), []string{id}) == nil {
					t.Errorf("a second %s may be added", id)
				}
				l.newcomers.add(id, time.Now().Add(-newcomerTime))
				l.settleNewcomers(t.Context())
				l.wantServers(t, "[reader x y z]")
				if dead := append(l.deadVoters(t.Context()), l.deadNonvoters()...); len(dead) > 0 {
					t.Errorf("%q count as dead", dead)
				}
			})
		}
	}
}

// probeHook is a peers.Asker that calls a function during one probe of one replica.
type probeHook struct {
	peers.Asker
	id     string
	during func()
	// left counts down the probes until that one.
	left atomic.Int32
}

func (h *probeHook) Stats(ctx context.Context, id string, relayIDs ...string) (peers.Stats, error) {
	if id == h.id && h.left.Add(-1) == 0 {
		h.during()
	}
	return h.Asker.Stats(ctx, id, relayIDs...)
}

// duringProbe calls f during the nth probe of a replica from now on.
func (l *leading) duringProbe(nth int32, id string, f func()) {
	hook := &probeHook{Asker: l.Client, id: id, during: f}
	hook.left.Store(nth)
	l.Detector.Asker = hook
}

// A dead voter that somebody else removes while the cleanup probes is not reported as missing.
func TestCleanupSkipsAServerThatWasRemovedMeanwhile(t *testing.T) {
	for name, run := range map[string]func(*testing.T, *leading){
		"by an operator, during the search": func(t *testing.T, l *leading) {
			// The first round removes nothing. The second picks y, which it has probed before z.
			l.duringProbe(2, "z", func() {
				if err := l.RemoveReplica(t.Context(), Request{Verb: verbRemove, ID: "y"}); err != nil {
					t.Error(err)
				}
			})
			leadertest.During(t, func(ctx context.Context) { _ = l.CleanUpDeadServers(ctx) }, func() {
				time.Sleep(2*cleanupPeriod + cleanupPeriod/2)
			})
		},
		"by an interim leader, during the last check": func(t *testing.T, l *leading) {
			l.duringProbe(1, "y", func() { _ = l.Raft.RemoveServer("y", 0, 0).Error() })
			l.RemoveDeadServer(t.Context(), "y")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "w", "x", "y", "z")
				l.DeadAfter = 0
				l.Kills(t, "y")
				l.Kills(t, "z")
				run(t, l)
				l.wantServers(t, "[w x z]")
				if missed := idsOf(l.Peers.Turnover().Missed); len(missed) > 0 {
					t.Errorf("%v are missed", missed)
				}
			})
		})
	}
}

// A dead voter is not removed in the place of a replica with a similar name, or of a newcomer or reader.
func TestDeadVoterIsNotMistakenForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z.east")
		l.Kills(t, "z.east")
		for _, name := range []string{"z", "z.east2", "z.west", "Z.EAST", "east", "*.east"} {
			for _, target := range [][2]string{{name, ""}, {"", name}, {name, "z.east"}} {
				if _, err := l.Remove(t.Context(), target[0], target[1]); !errors.Is(err, api.ErrNoSuchReplica) {
					t.Errorf("name and ID %q: error %v", target, err)
				}
			}
			if dead, _ := l.deadNamesakes(t.Context(), l.Member("new", name)); len(dead) > 0 {
				t.Errorf("%s replaces %q", name, dead)
			}
		}
		l.addsNonvoter(t, "reader")
		l.newcomers.add("z.east", time.Now().Add(-newcomerTime))
		l.settleNewcomers(t.Context())
		l.RemoveDeadServer(t.Context(), "z.east")
		l.DeadAfter = 0
		l.Cuts("reader")
		_ = l.promote(t.Context(), "reader") // A promotion that fails replaces nobody.
		l.wantServers(t, "[reader y z.east]")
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
				l.DeadAfter = c.deadAfter
				l.addsNonvoter(t, "new")
				if c.off {
					l.Cuts("z")
				}
				if err := l.promote(t.Context(), "new"); err != nil {
					t.Fatal(err)
				}
				l.wantServers(t, c.want)
				if l.Servers.All()["new"].Suffrage != raft.Voter {
					t.Error("the new replica does not vote")
				}
			})
		})
	}
}

// A new voter replaces one voter at most: the one that has been silent the longest.
func TestWhichVoterMakesRoom(t *testing.T) {
	for name, c := range map[string]struct {
		silent   []string
		namesake bool
		want     string
	}{
		"all were only late":         {want: "[new w x y z]"},
		"the first is the oldest":    {silent: []string{"y", "z"}, want: "[new w x z]"},
		"the last is the oldest":     {silent: []string{"z", "y"}, want: "[new w x y]"},
		"it has replaced a namesake": {silent: []string{"z"}, namesake: true, want: "[new w x y z]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "w", "x", "y", "z")
				l.DeadAfter = 0
				l.recordAddition(l.Member("new", "new"), c.namesake)
				l.addsNonvoter(t, "new")
				for _, id := range c.silent {
					l.Cuts(id)
					l.Detector.Probe(t.Context(), id)
					time.Sleep(time.Second)
				}
				available := map[string]bool{"me": true, "w": true, "x": true}
				if err := l.makeRoomFor(t.Context(), "new", available); err != nil {
					t.Fatal(err)
				}
				l.wantServers(t, c.want)
				if replaced := len(l.Peers.Turnover().Added) == 0; replaced != (len(l.Servers.Voters()) < 5) {
					t.Errorf("the turnover is %+v", l.Peers.Turnover())
				}
			})
		})
	}
}

// A leader never removes itself. If its request to resign or leave reaches it, it hands over instead.
func TestLeaderDoesNotResign(t *testing.T) {
	for _, request := range []Request{{Verb: verbResign, ID: "me"}, {Verb: verbRemove, ID: "me", Leaving: true}} {
		synctest.Test(t, func(t *testing.T) {
			l := leads(t, "x", "y", "z")
			l.DeadAfter = 0
			if l.GiveUpSurplusVote(); !l.Terms.Term().Own {
				t.Error("the leader tried to give up its vote")
			}
			_, err := l.handle(t.Context(), request)
			if !errors.Is(err, raft.ErrNotLeader) || l.Terms.Term().Own || !l.Servers.Voters()["me"] {
				t.Errorf("error %v, leader %q, voters %v", err, l.Terms.Term().Leader, l.Servers.Voters())
			}
		})
	}
}

// When all replicas stop at once, only the first gives up its vote.
func TestOnlySurplusVotersResign(t *testing.T) {
	for deadAfter, want := range map[time.Duration]string{0: "[x y]", time.Minute: "[x y z]"} {
		synctest.Test(t, func(t *testing.T) {
			l := leads(t, "x", "y", "z")
			l.DeadAfter = deadAfter
			for _, id := range []string{"z", "y", "x"} {
				_, _ = l.handle(t.Context(), Request{Verb: verbResign, ID: id})
			}
			leadertest.During(t, l.reconcileMembers, func() { time.Sleep(2*time.Second + AdmissionPeriod/2) })
			l.wantServers(t, want)
		})
	}
}

// A replica may resign only if it is one of an even number of voters, and at least three remain.
func TestWhoMayResign(t *testing.T) {
	for _, c := range []struct {
		voters, id string
		want       bool
	}{{"z", "z", false}, {"x y z", "z", true}, {"x y z", "reader", false}, {"w x y z", "z", false}} {
		synctest.Test(t, func(t *testing.T) {
			voters := strings.Fields(c.voters)
			l := leads(t, voters...)
			l.DeadAfter = 0
			l.Newcomer(t, "reader")
			l.AddNonvoter(t, "reader")
			if err := l.resign(t.Context(), c.id); (err == nil) != c.want {
				t.Errorf("%+v: %v", c, err)
			}
			l.wantKeptOrMissed(t, len(voters)+1)
		})
	}
}

// A replica of an unrelated cluster may have the name of a dead voter by coincidence.
func TestNamesakeStaysUnlessNewcomerConsents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.hasKeys(t) // The fake newcomer does not accept keys.
		l.Kills(t, "z")
		l.Newcomer(t, "new")
		if waits := l.ReconcileMember(t.Context(), l.Member("new", "z")); waits.Delayed == "" {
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
		if err := l.Raft.Apply(entry, time.Minute).Error(); err != nil {
			t.Fatal(err)
		}
		l.Kills(t, "z")
		l.RemoveDeadServer(t.Context(), "z")
		l.wantServers(t, "[x y]")
		for name, id := range map[string]string{"z": "", "": "z"} {
			if removed, err := l.Remove(t.Context(), name, id); removed != "z" || err != nil {
				t.Errorf("name %q, id %q: removed %q, error %v", name, id, removed, err)
			}
		}
	})
}

// A newcomer fills one place, even if the cleanup removes its dead namesake while it is being admitted.
func TestNamesakeThatWasRemovedMeanwhileCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "x", "y", "z")
		l.Peers.UpdateTurnover(func(t *diag.Turnover) { t.Missed = []diag.Transition{{ID: "w", Name: "w"}} })
		l.Kills(t, "z")
		time.Sleep(takeoverAfter)
		l.Adds("new", "z", raftleader.Newcomer(t, "new", l.Cluster.Raft))
		l.duringProbe(1, "z", func() { l.RemoveDeadServer(t.Context(), "z") })
		if waits := l.ReconcileMember(t.Context(), l.Member("new", "z")); waits != (Admission{}) {
			t.Errorf("admission: %+v", waits)
		}
		l.wantServers(t, "[new x y]")
		if missed := idsOf(l.Peers.Turnover().Missed); fmt.Sprint(missed) != "[w]" {
			t.Errorf("%v are missed, want [w]", missed)
		}
	})
}

func TestLeavingLeaderAdmitsNoReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t)
		me := l.Member("me", "me")
		me.Left = true
		l.Members.Put(me)
		l.Newcomer(t, "new")
		l.ReconcileMember(t.Context(), l.Member("new", "new"))
		l.wantServers(t, "[]")
	})
}

// A rollout adds all its new replicas long before the leader removes the old ones.
func TestRolloutLeavesNoReplicaMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pods = 20
		l := leads(t)
		for i := range pods {
			l.recordAddition(l.Member(fmt.Sprint("new", i), fmt.Sprint("new", i)), false)
		}
		for i := range pods {
			l.recordRemoval(fmt.Sprint("old", i), true)
		}
		if turnover := l.Peers.Turnover(); len(turnover.Missed)+len(turnover.Added) > 0 {
			t.Errorf("the turnover is %+v", turnover)
		}
	})
}
