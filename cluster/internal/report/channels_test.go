package report

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Every channel is missing on nearly every nsqd, but the scan must not visit each such pair.
func TestScanOfPerNsqdChannelsIsLinear(t *testing.T) {
	allocated := func(nsqds int) uint64 {
		tp := newTape(t, "a")
		for i := range nsqds {
			tp.send("a", fsm.Register(tp.connect("a", i, "t"), "t", fmt.Sprint("own", i)))
		}
		state := tp.State()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		partial := registryOf(state, tp.now).Partial
		runtime.ReadMemStats(&after)
		if len(partial) != nsqds || partial[0].Lacking != nsqds-1 || len(partial[0].Nsqds) != 5 {
			t.Fatalf("%d partial channels, the first is %+v", len(partial), partial[0])
		}
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(250), allocated(1000); many > 6*few {
		t.Errorf("%d bytes for 250 nsqds, and %d for 1,000", few, many)
	}
}

// In each case two nsqds start with t/c. In the end, n1 has the channel and another nsqd lacks it.
func TestDeletionsOfPartialChannels(t *testing.T) {
	after := func(changes ...fsm.Change) func(*tape, uint64) {
		return func(tp *tape, second uint64) {
			for _, c := range changes {
				tp.send("a", c)
			}
			tp.send("a", fsm.Register(second, "t", ""))
			tp.connect("b", 1, "t")
		}
	}
	deletion := fsm.DeleteChannel("t", "c")
	for name, c := range map[string]struct {
		then func(tp *tape, second uint64)
		want bool
	}{
		"the channel was deleted":    {after(deletion), true},
		"its topic was deleted":      {after(fsm.DeleteTopic("t")), true},
		"all topics were deleted":    {after(fsm.DeleteTopic(fsm.AllTopics)), true},
		"a copy has brought it back": {after(deletion, fsm.CreateChannel("t", "c")), true},
		"the deletion was days ago": {func(tp *tape, second uint64) {
			after(deletion)(tp, second)
			tp.now = tp.now.Add(findings.GoneFor)
		}, true},
		"it was deleted on the nsqd that lacks it": {func(tp *tape, second uint64) {
			tp.send("a", fsm.Unregister(second, "t", "c"))
		}, true},
		"it was deleted on an nsqd that gave up the topic": {func(tp *tape, second uint64) {
			tp.send("a", fsm.Unregister(second, "t", "c"))
			tp.send("a", fsm.Unregister(second, "t", ""))
			tp.send("a", fsm.Register(tp.connect("a", 3, "u"), "t", ""))
		}, false},
		"that nsqd has created the topic again": {func(tp *tape, second uint64) {
			tp.send("a", fsm.Unregister(second, "t", "c"))
			tp.send("a", fsm.Unregister(second, "t", ""))
			tp.send("a", fsm.Register(second, "t", ""))
		}, false},
	} {
		tp := newTape(t, "a", "b")
		tp.connect("a", 1, "t")
		c.then(tp, tp.connect("a", 2, "t"))
		if got := registryOf(tp.State(), tp.now).Partial; len(got) != 1 || got[0].Deleted != c.want {
			t.Errorf("%s: %+v, want Deleted to be %t", name, got, c.want)
		}
	}
}

// The nsqd that brought a deleted channel back leaves again, so that no nsqd has the channel.
func TestUnheldChannelThatCameBackIsNotNew(t *testing.T) {
	tp := newTape(t, "a")
	tp.connect("a", 1, "t")
	tp.send("a", fsm.DeleteChannel("t", "c"))
	tp.send("a", fsm.CloseSession(tp.connect("a", 2, "t")))
	if got := registryOf(tp.State(), tp.now).Unheld; len(got) != 1 || !got[0].Deleted || got[0].New {
		t.Errorf("got %+v", got)
	}
}

// Deleting a topic on an nsqd deletes none of its channels.
func TestUnheldChannelOfAnNsqdThatGaveUpTheTopic(t *testing.T) {
	tp := newTape(t, "a")
	session := tp.connect("a", 1, "t")
	tp.send("a", fsm.Unregister(session, "t", "c"))
	tp.send("a", fsm.Unregister(session, "t", ""))
	tp.send("a", fsm.Register(session, "t", ""))
	if got := registryOf(tp.State(), tp.now).Unheld; len(got) != 1 || got[0].Deleted || got[0].New {
		t.Errorf("got %+v", got)
	}
}
