package report

import (
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func TestSoleNsqds(t *testing.T) {
	tp := newTape(t, "a", "b")
	tp.now = went
	tp.connect("a", 1, "t")
	tp.connect("a", 2, "t")
	tp.connect("b", 2, "t")
	want := []findings.SoleNsqd{{Name: "n1:4150", Replica: "a", Since: went}}
	if got := registryOf(tp.State(), tp.now).Sole; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	tp.now = went.Add(time.Hour)
	tp.send("c", fsm.OpenReplica("c"))
	if got := registryOf(tp.State(), tp.now).Sole; len(got) != 1 || !got[0].Since.Equal(tp.now) {
		t.Errorf("the nsqd has no time to connect to a new replica: %+v", got)
	}
	if got := registryOf(tp.State(), tp.now).Vacant; !slices.Equal(got, []string{"c"}) {
		t.Errorf("the vacant replicas are %q, want only the new one", got)
	}
}
