package duties

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestLossOfAReplicaThatCannotCommit(t *testing.T) {
	for name, tc := range map[string]struct {
		betweenTerms time.Duration
		wantLost     bool
	}{
		"a prompt re-election continues the delay": {time.Second, true},
		"a later term starts it again":             {time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := leads(t, "y", "z")
				l.registers(t, "z")
				l.Others["z"].Stats.Report.Overlay = true
				isLostAfterShortTerm := func() bool {
					leadertest.During(t, l.markAlone, func() { time.Sleep(aloneDelay * 3 / 4) })
					z, _ := l.Registry.Head().Replica("z")
					return z.Lost
				}
				if isLostAfterShortTerm() {
					t.Fatal("lost before the delay is over")
				}
				time.Sleep(tc.betweenTerms)
				if got := isLostAfterShortTerm(); got != tc.wantLost {
					t.Errorf("lost = %v, want %v", got, tc.wantLost)
				}
			})
		})
	}
}

func TestNewlyLost(t *testing.T) {
	known := []fsm.Replica{{ID: "leader"}, {ID: "silent"}, {ID: "removed"}, {ID: "removed silent"},
		{ID: "lost", Lost: true}, {ID: "lost removed", Lost: true}}
	servers := map[string]raft.Server{"leader": {}, "silent": {}, "lost": {}, "newcomer": {}}
	got := ""
	for _, r := range newlyLost(known, []string{"silent", "removed silent", "lost", "newcomer"}, servers) {
		got += r.ID + ", "
	}
	if want := "silent, removed, removed silent, "; got != want {
		t.Errorf("lost: %s want %s", got, want)
	}
}

// A replica that gives no report counts as unable to commit only until it is lost.
func TestSilentReplicaIsOnItsOverlay(t *testing.T) {
	for _, c := range []struct{ silent, lost, want bool }{
		{silent: true, want: true},
		{silent: true, lost: true},
		{},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := leads(t, "y", "z")
			l.registers(t, "me")
			l.registers(t, "z")
			if c.lost {
				l.ProposeCommands(fsm.LoseReplica("z", 1))
			}
			if c.silent {
				l.Cuts("z")
			}
			time.Sleep(aloneDelay)
			if got := l.onOverlay(t.Context()); (len(got) > 0) != c.want {
				t.Errorf("%+v: got %q", c, got)
			}
		})
	}
}
