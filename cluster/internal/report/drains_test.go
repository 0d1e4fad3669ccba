package report

import (
	"slices"
	"testing"
	"time"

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
	back := func(when string, event fsm.Change) uint64 {
		t.Helper()
		tp.now = tp.now.Add(time.Hour)
		number := tp.send("a", event)
		expect(when, findings.UnclearDrain{Name: "n1:4150", BackAt: tp.now})
		return number
	}
	session = back("it is back", fsm.OpenSession(nsqdInfo(1)))
	since := tp.now
	tp.now = since.Add(time.Hour)
	tp.send("a", fsm.CloseSession(tp.connectPod("h1", 1)))
	tp.send("a", fsm.Drain("n1:4151", ""))
	expect("another connection and a repeated drain", findings.UnclearDrain{Name: "n1:4150", BackAt: since})
	tp.send("a", fsm.SetActive(session, false))
	expect("it hangs", findings.UnclearDrain{Name: "n1:4150"})
	back("it resumes", fsm.SetActive(session, true))
	tp.send("a", fsm.CloseSession(session))
	session = back("it is back again", fsm.OpenSession(nsqdInfo(1)))
	tp.send("a", fsm.Drain("n1:4151", "it stays drained"))
	expect("the drain has a new reason")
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

// Nsqd 1 is drained at the start, and nsqd 2 is not. Each case happens an hour later.
func TestAllDrained(t *testing.T) {
	later := begun.Add(time.Hour)
	drain := func(uint64) fsm.Change { return fsm.Drain("n2:4151", "") }
	silence := func(session uint64) fsm.Change { return fsm.SetActive(session, false) }
	type events []func(session uint64) fsm.Change
	for name, c := range map[string]struct {
		first, second events
		want          []string
		lastDrain     time.Time
	}{
		"one takes messages":            {},
		"both are drained":              {nil, events{drain}, []string{"n1:4150", "n2:4150"}, later},
		"the other stops":               {nil, events{fsm.CloseSession}, []string{"n1:4150"}, begun},
		"the other is drained to stop":  {nil, events{drain, fsm.CloseSession}, []string{"n1:4150"}, begun},
		"the other hangs":               {nil, events{silence}, []string{"n1:4150"}, begun},
		"the other may still reconnect": {second: events{fsm.Detach}},
		"both stop":                     {first: events{fsm.CloseSession}, second: events{drain, fsm.CloseSession}},
		"both lose power":               {first: events{fsm.Detach}, second: events{drain, fsm.Detach}},
		"both hang":                     {first: events{silence}, second: events{drain, silence}},
	} {
		tp := newTape(t, "a")
		sessions := []uint64{tp.connectPod("h1", 1), tp.connectPod("h2", 2)}
		tp.send("a", fsm.Drain("n1:4151", ""))
		tp.now = later
		for i, events := range []events{c.first, c.second} {
			for _, event := range events {
				tp.send("a", event(sessions[i]))
			}
		}
		got := registryOf(tp.State(), tp.now).AllDrained
		if !slices.Equal(got.Nsqds, c.want) || !got.LastDrain.Equal(c.lastDrain) {
			t.Errorf("%s: got %+v, want %q drained at %s", name, got, c.want, c.lastDrain)
		}
	}
}
