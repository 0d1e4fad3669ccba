package report

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func TestOnlyDurableChannelsCrowdATopic(t *testing.T) {
	changes := fsm.AppendChange(nil, new(fsm.OpenReplica("a")))
	const channels = findings.ManyChannels + 1
	for i := range channels {
		for _, c := range []fsm.Change{
			fsm.CreateChannel("crowded", fmt.Sprint("worker-", i)),
			fsm.CreateChannel("full", fmt.Sprint("worker-", i%findings.ManyChannels)),
			fsm.CreateChannel("full", fmt.Sprint("worker-", i, "#ephemeral")),
		} {
			changes = fsm.AppendChange(changes, &c)
		}
	}
	r, h := fsm.New(), fsm.Header{Replica: "a", Incarnation: 1, First: 1}
	if _, err := r.Apply(1, h.AppendEntry(nil, 1+3*channels, changes)); err != nil {
		t.Fatal(err)
	}
	want := []findings.CrowdedTopic{{Topic: "crowded", Channels: channels}}
	if got := registryOf(r.State(), time.Now()).Crowded; !slices.Equal(got, want) {
		t.Errorf("the crowded topics are %v", got)
	}
}
