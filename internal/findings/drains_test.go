package findings

import (
	"testing"
	"time"
)

func TestUnclearDrainsAreNotes(t *testing.T) {
	f := threeVoters()
	f.Registry.Drains = []UnclearDrain{{Name: "n1:4150"}}
	wantFindings(t, f, "note drain_unclear|leaves it out|`lookupctl drain --undo n1:4150`")
	f.Registry.Drains[0].Moved = true
	wantFindings(t, f, "note drain_unclear|another address: n1:4150")
	f.Registry.Drains = []UnclearDrain{{Name: "n1:4150", EndedAt: f.Now.Add(-time.Minute)}}
	wantFindings(t, f, "note drain_unclear|has ended|`lookupctl drain n1:4150`")
	f.Registry.Drains[0].EndedAt = f.Now.Add(-endedDrainShown)
	wantFindings(t, f)
}
