package report

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestLastSignOfLifeOfAnUnreachableNsqd(t *testing.T) {
	for name, c := range map[string]struct {
		// atB is what the other replica reports, a minute after the first has last heard the nsqd.
		atB  func(session uint64) fsm.Change
		want time.Time
	}{
		"it stops": {fsm.CloseSession, begun.Add(time.Minute)},
		"a clock is ahead": {func(session uint64) fsm.Change {
			return fsm.SetActive(session, true).UnreachableSince(begun.Add(time.Hour).UnixMilli())
		}, begun.Add(time.Minute)},
	} {
		tp := newTape(t, "a", "b")
		a, b := tp.connect("a", 1, "orders"), tp.connect("b", 1, "orders")
		tp.now = begun.Add(time.Minute)
		tp.send("a", fsm.SetActive(a, true).UnreachableSince(begun.UnixMilli()))
		tp.send("b", c.atB(b))
		if gone := registryOf(tp.State(), tp.now).Gone; len(gone) != 1 || !gone[0].At.Equal(c.want) {
			t.Errorf("%s: %+v", name, gone)
		}
		if names := Offline(tp.State()); len(names) != 0 {
			t.Errorf("%s: %q left the registry", name, names)
		}
		tp.send("a", fsm.Drain(nsqdInfo(1).Node(), ""))
		if gone := registryOf(tp.State(), tp.now).Gone; len(gone) != 0 {
			t.Errorf("%s, and it is drained: %+v", name, gone)
		}
	}
}
