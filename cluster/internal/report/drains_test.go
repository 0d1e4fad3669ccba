package report

import (
	"slices"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

func TestUnclearDrains(t *testing.T) {
	tp := newTape(t, "a")
	expect := func(when string, want ...findings.UnclearDrain) {
		t.Helper()
		if got := registryOf(tp.State(), tp.now).Drains; !slices.Equal(got, want) {
			t.Errorf("%s: got %+v, want %+v", when, got, want)
		}
	}
	tp.send("a", fsm.CloseSession(tp.connectPod("h1", 1)))
	session := tp.connectPod("h1", 1)
	tp.send("a", fsm.Drain("n1:4151", ""))
	expect("it is drained")
	tp.send("a", fsm.CloseSession(session))
	expect("it has stopped")
	session = tp.connectPod("h1", 1)
	expect("it is back", findings.UnclearDrain{Name: "n1:4150"})
	tp.send("a", fsm.CloseSession(session))
	tp.connectPod("h1", 7)
	expect("it has moved", findings.UnclearDrain{Name: "n1:4150", Moved: true})
}

func TestDrainThatTheLeaderEndsIsReported(t *testing.T) {
	tp := newTape(t, "a")
	expect := func(when string, want ...findings.UnclearDrain) {
		t.Helper()
		if got := registryOf(tp.State(), tp.now).Drains; !slices.Equal(got, want) {
			t.Errorf("%s: got %+v, want %+v", when, got, want)
		}
	}
	session := tp.connectPod("h1", 1)
	tp.send("a", fsm.Drain("n1:4151", ""))
	tp.send("a", fsm.CloseSession(session))
	tp.send("a", fsm.Undrain("n1:4151").AskedBy(fsm.Requester{Caller: history.Expiry}))
	expect("no nsqd has the address")
	tp.connectPod("h2", 1)
	expect("another hostname has it", findings.UnclearDrain{Name: "n1:4150", EndedAt: tp.now})
	tp.send("a", fsm.Drain("n1:4151", ""))
	expect("it is drained again")
	tp.send("a", fsm.Undrain("n1:4151"))
	expect("an operator has ended the drain")
}
