package findings

import (
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestUnclearDrainsAreNotes(t *testing.T) {
	f := threeVoters()
	f.Registry.Drains = []UnclearDrain{{Name: "n1:4150"}}
	wantFindings(t, f, "note drain_unclear|started or reconnected|leaves it out|`lookupctl drain --undo n1:4150`")
	f.Registry.Drains[0].Moved = true
	wantFindings(t, f, "note drain_unclear|another address: n1:4150")
	f.Registry.Drains = []UnclearDrain{{Name: "n1:4150", EndedAt: f.Now.Add(-time.Minute)}}
	wantFindings(t, f, "note drain_unclear|has ended|`lookupctl drain n1:4150`")
	f.Registry.Drains[0].EndedAt = f.Now.Add(-endedDrainShown)
	wantFindings(t, f)
}

func TestForgottenDrain(t *testing.T) {
	f := threeVoters()
	f.Registry.Drains = []UnclearDrain{{Name: "n1:4150", BackAt: now.Add(-30*time.Minute + time.Second)}}
	wantFindings(t, f, "note drain_unclear")
	f.Now = now.Add(time.Second)
	wantFindings(t, f, "warning drain_unclear|n1:4150|crashes|`lookupctl drain --undo n1:4150`|"+
		"`lookupctl drain n1:4150 --reason TEXT`")

	notes := slices.Repeat([]UnclearDrain{{Name: "n0:4150", EndedAt: now}}, maxNsqdFindings)
	f.Registry.Drains = append(notes, f.Registry.Drains...)
	if found := Diagnose(f).Findings; len(found) != maxNsqdFindings || found[0].Severity != api.Warning {
		t.Errorf("want the warning among %d findings, got %+v", maxNsqdFindings, found)
	}
}

func TestAllNsqdsDrained(t *testing.T) {
	f := threeVoters()
	nsqds := []string{"n1:4150", "n2:4150"}
	long, lately := now.Add(-time.Minute), now.Add(-time.Minute+time.Second)
	f.Registry.AllDrained = AllDrained{Nsqds: nsqds, LastDrain: lately, Since: long}
	wantFindings(t, f)
	f.Registry.AllDrained = AllDrained{Nsqds: nsqds, LastDrain: long, Since: lately}
	wantFindings(t, f)
	f.Registry.AllDrained.Since = long
	wantFindings(t, f, "warning all_nsqds_drained|n1:4150 and n2:4150|`lookupctl drain --undo n1:4150`")

	// The advice prefers an nsqd that has restarted, which gets no second warning.
	f.Registry.Drains = []UnclearDrain{{Name: "n0:4150", Moved: true}, {Name: "n2:4150", BackAt: now.Add(-time.Hour)}}
	wantFindings(t, f, "warning all_nsqds_drained|`lookupctl drain --undo n2:4150`", "note", "note")
}
