package duties

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestOrphanAges(t *testing.T) {
	const s = time.Second
	a, a2 := fsm.OrphanGroup{Replica: "a", Incarnation: 1, Since: 7},
		fsm.OrphanGroup{Replica: "a", Incarnation: 1, Since: 9}
	stored := fsm.OrphanGroup{Replica: "b", Incarnation: 3} // Entry format 0 does not record Since.
	groups := func(g ...fsm.OrphanGroup) []fsm.OrphanGroup { return g }
	all := groups(a, a2, stored)
	was := orphanAges{a: 5 * s, a2: 3 * s, stored: 3 * s}
	for name, tc := range map[string]struct {
		before orphanAges
		tick   orphanTick
		want   orphanAges
	}{
		"not seen before": {nil, orphanTick{step: time.Hour, groups: all, hasLeader: true},
			orphanAges{a: 0, a2: 0, stored: 0}},
		"a leader": {was, orphanTick{step: s, groups: all, hasLeader: true},
			orphanAges{a: 6 * s, a2: 4 * s, stored: 4 * s}},
		"no leader for a moment": {was, orphanTick{step: s, groups: all}, was},
		"no leader for long": {was, orphanTick{step: s, groups: all, isolated: true},
			orphanAges{a: 0, a2: 0, stored: 0}},
		"a replica came back": {was,
			orphanTick{step: s, groups: groups(a), hasLeader: true, returned: map[string]uint64{"a": 1}},
			orphanAges{a: 6 * s}},
		"a group has gone": {was, orphanTick{step: s, groups: groups(a2), hasLeader: true}, orphanAges{a2: 4 * s}},
		"a group comes again": {orphanAges{a2: 4 * s},
			orphanTick{step: s, groups: groups(a, a2), hasLeader: true}, orphanAges{a: 0, a2: 5 * s}},
		"none": {was, orphanTick{step: s, hasLeader: true}, orphanAges{}},
	} {
		if got := tc.before.advance(tc.tick); fmt.Sprint(got) != fmt.Sprint(tc.want) {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestDueOrphans(t *testing.T) {
	const grace = 10 * time.Second
	a, a2, b := fsm.OrphanGroup{Replica: "a", Incarnation: 1, Since: 7},
		fsm.OrphanGroup{Replica: "a", Incarnation: 1, Since: 9}, fsm.OrphanGroup{Replica: "b", Incarnation: 7}
	seen := orphanAges{a: grace, a2: grace - 1, b: 2 * grace}
	for name, tc := range map[string]struct {
		groups []fsm.OrphanGroup
		want   []fsm.Change
	}{
		"nothing":           {nil, nil},
		"a moment too soon": {[]fsm.OrphanGroup{a2}, nil},
		"by group":          {[]fsm.OrphanGroup{a, a2, b}, []fsm.Change{fsm.ExpireOrphans(a), fsm.ExpireOrphans(b)}},
		"never seen":        {[]fsm.OrphanGroup{{Replica: "c"}}, nil},
	} {
		if got := seen.due(grace, tc.groups); fmt.Sprint(got) != fmt.Sprint(tc.want) {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

// An interval counts as having a leader only if that was true at both of its ends.
func TestOrphanExpiry(t *testing.T) {
	const s = time.Second
	group := fsm.OrphanGroup{Replica: "a", Since: 7}
	var w orphanExpiry
	for i, c := range []struct {
		hasLeader bool
		age       time.Duration
	}{{true, 0}, {true, s}, {false, s}, {true, s}, {true, 2 * s}} {
		w.step(orphanTick{step: s, groups: []fsm.OrphanGroup{group}}, c.hasLeader)
		if w.ages[group] != c.age {
			t.Errorf("step %d: %s, want %s", i, w.ages[group], c.age)
		}
	}
}

// Isolation restarts the grace period only where it disconnects nsqds.
func TestOrphansOfAnIsolatedReplica(t *testing.T) {
	for _, evicts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := leads(t, "y", "z")
			l.Local = fakeLocal{partial: true, evicts: evicts}
			l.raiseFormat(t.Context())
			l.registers(t, "z")
			l.ProposeCommands(fsm.LoseReplica("z", 1))
			watch := func(ctx context.Context) { _ = l.WatchOrphans(ctx) }
			leadertest.During(t, watch, func() { time.Sleep(2 * l.ReplicaGrace) })
			if expired := l.Registry.Head().Counts().Orphans == 0; expired == evicts {
				t.Errorf("evicts = %v: expired = %v", evicts, expired)
			}
		})
	}
}

// Unless the view is partial, the orphans of a lost replica keep their age when it restarts. Sessions that were
// live at the restart, or just before it, get a whole grace period.
func TestOrphansOfARestartedReplica(t *testing.T) {
	for name, tc := range map[string]struct {
		partial, lost bool
		// returned is the incarnation that comes back from a loss in the same tick as the restart, or 0.
		returned uint64
		// early is set if the restart precedes the first tick, as it may while the log is replayed.
		early   bool
		expired bool
	}{
		"lost":                    {lost: true, expired: true},
		"partial view":            {partial: true, lost: true},
		"never lost":              {},
		"back for a moment":       {lost: true, returned: 1},
		"lost again at its start": {lost: true, returned: 2, expired: true},
		"before the first tick":   {lost: true, early: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := leads(t, "y", "z")
			l.Local = fakeLocal{partial: tc.partial}
			if err := l.Proposer.ProposeUnchecked(fsm.EncodeCommands(fsm.RaiseFormat(1)))(t.Context()); err != nil {
				t.Fatal(err)
			}
			l.registers(t, "z")
			if tc.lost {
				l.ProposeCommands(fsm.LoseReplica("z", 1))
			}
			watch := func(ctx context.Context) { _ = l.WatchOrphans(ctx) }
			leadertest.During(t, watch, func() {
				time.Sleep(time.Millisecond)
				if !tc.early {
					time.Sleep(l.ReplicaGrace / 2)
				}
				if tc.returned != 0 {
					l.Returned.Note("z", tc.returned)
				}
				h := fsm.Header{Replica: "z", Incarnation: 2, First: 1}
				restart := h.AppendEntry(nil, 1, fsm.AppendChange(nil, new(fsm.OpenReplica("z"))))
				if err := l.Proposer.Propose(restart)(t.Context()); err != nil {
					t.Error(err)
				}
				time.Sleep(l.ReplicaGrace * 3 / 4)
			})
			if expired := l.Registry.Head().Counts().Orphans == 0; expired != tc.expired {
				t.Errorf("%s: expired = %v", name, expired)
			}
		})
	}
}

func TestReturned(t *testing.T) {
	var f returnedReplicas
	f.Note("a", 1)
	f.Note("a", 2)
	if first, second := f.Take(), f.Take(); first["a"] != 1 || len(second) > 0 {
		t.Errorf("%v, then %v", first, second)
	}
}

// A restart passes on the age of the group that the loss created, and not that of any other.
func TestCarryOverTakesTheGroupOfTheLoss(t *testing.T) {
	r := newScriptedRegistry(t)
	alive := r.Head()
	r.apply(fsm.EncodeCommands(fsm.LoseReplica("r1", 1)))
	before := r.Head()
	restart := fsm.AppendChange(nil, new(fsm.OpenReplica("r1")))
	r.apply(fsm.Header{Replica: "r1", Incarnation: 2, First: 1}.AppendEntry(nil, 1, restart))
	group := func(replica string, incarnation, since uint64) fsm.OrphanGroup {
		return fsm.OrphanGroup{Replica: replica, Incarnation: incarnation, Since: since}
	}
	detached, lost, moved, older := group("r1", 1, 1), group("r1", 1, 2), group("r1", 1, 9), group("r1", 0, 5)
	for range 50 { // The order of a map is random.
		ages := orphanAges{detached: 1, lost: 2, group("r1", 0, 3): 3, group("r2", 1, 4): 4}
		ages.carryOver(before, r.Head(), orphanTick{groups: []fsm.OrphanGroup{detached, moved, older}})
		if ages[moved] != 2 || ages[detached] != 1 || ages[older] != 0 {
			t.Fatalf("the ages are %v", ages)
		}
	}
	for name, heads := range map[string][2]*fsm.Head{"not lost": {alive, r.Head()}, "not restarted": {before, before}} {
		ages := orphanAges{detached: 1}
		if ages.carryOver(heads[0], heads[1], orphanTick{groups: []fsm.OrphanGroup{moved}}); ages[moved] != 0 {
			t.Errorf("%s: the ages are %v", name, ages)
		}
	}
}
