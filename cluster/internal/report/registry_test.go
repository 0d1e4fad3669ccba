package report

import (
	"reflect"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// went is the time of all events in registries.
var went = begun.Add(time.Minute)

// registries lists scenarios that start after the nsqd n1 has registered topic t at replica a.
var registries = map[string]struct {
	then func(tp *tape, session uint64)
	want findings.Registry
}{
	"connected": {then: func(*tape, uint64) {}},
	"it went": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
	}, findings.Registry{
		Idle: []string{"t"},
		Gone: []findings.GoneNsqd{{Name: "n1:4150", At: went, Topics: []string{"t"}}},
	}},
	"it came back": {then: func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.connect("b", 1, "t")
	}},
	"it came back without its topic": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.send("a", fsm.OpenSession(nsqdInfo(1)))
	}, findings.Registry{Idle: []string{"t"}}},
	"it came back with another address": {then: func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.connectAs("n1.example.com", 4150)
	}},
	"it came back with another port": {then: func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.connectAs("n1", 5150)
	}},
	"another one of its machine came back": {func(tp *tape, s uint64) {
		other := tp.connectAs("n1", 5150)
		tp.send("a", fsm.CloseSession(s))
		tp.send("a", fsm.CloseSession(other))
		tp.connectAs("n1", 5150)
	}, findings.Registry{Gone: []findings.GoneNsqd{{Name: "n1:4150", At: went}}}},
	"a new one came from its machine": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.connectAs("n7", 7150)
	}, findings.Registry{Gone: []findings.GoneNsqd{{Name: "n1:4150", At: went}}}},
	"it went when it was drained": {func(tp *tape, s uint64) {
		tp.send("a", fsm.Drain("n1:4151", ""))
		tp.send("a", fsm.CloseSession(s))
	}, findings.Registry{Idle: []string{"t"}}},
	"it was retired": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.send("a", fsm.Drain("n1:4151", ""))
	}, findings.Registry{Idle: []string{"t"}}},
	"it was retired, came back and went again": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.send("a", fsm.Drain("n1:4151", ""))
		tp.send("a", fsm.CloseSession(tp.connect("a", 1, "t")))
	}, findings.Registry{
		Idle: []string{"t"},
		Gone: []findings.GoneNsqd{{Name: "n1:4150", At: went, Topics: []string{"t"}}},
	}},
	"its pod came back twice with a new IP address": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.send("a", fsm.CloseSession(tp.connectPod("h1", 7)))
		tp.connectPod("h1", 8)
	}, findings.Registry{Idle: []string{"t"}}},
	"its pod came back before the old session ended": {func(tp *tape, s uint64) {
		tp.send("a", fsm.SetActive(s, false))
		tp.connectPod("h1", 7)
		tp.send("a", fsm.CloseSession(s))
	}, findings.Registry{Idle: []string{"t"}}},
	"its pod got the former address of another pod": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(tp.connectPod("h2", 2)))
		tp.connectPod("h2", 3)
		tp.send("a", fsm.CloseSession(s))
		tp.connectPod("h1", 2)
	}, findings.Registry{Idle: []string{"t"}}},
	"its pod alternates between two addresses": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.send("a", fsm.CloseSession(tp.connectPod("h1", 7)))
		tp.send("a", fsm.CloseSession(tp.connectPod("h1", 1)))
		tp.connectPod("h1", 7)
	}, findings.Registry{Idle: []string{"t"}}},
	"a neighbor with the same hostname restarted": {func(tp *tape, s uint64) {
		neighbor := tp.connectPod("h1", 7)
		tp.send("a", fsm.CloseSession(s))
		tp.send("a", fsm.CloseSession(neighbor))
		tp.connectPod("h1", 7)
	}, findings.Registry{
		Idle: []string{"t"},
		Gone: []findings.GoneNsqd{{Name: "n1:4150", At: went, Topics: []string{"t"}}},
	}},
	"its pod came back and went again": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.send("a", fsm.CloseSession(tp.connectPod("h1", 7)))
	}, findings.Registry{Idle: []string{"t"}, Gone: []findings.GoneNsqd{{Name: "n7:4150", At: went}}}},
	"it deleted a channel, and another was copied": {func(tp *tape, s uint64) {
		tp.send("a", fsm.Unregister(s, "t", "c"))
		tp.send("a", fsm.CreateChannel("t", "new"))
	}, findings.Registry{
		Unheld: []findings.UnheldChannel{
			{Topic: "t", Channel: "c", Deleted: true},
			{Topic: "t", Channel: "new", New: true},
		},
	}},
	"a channel was copied days ago": {func(tp *tape, _ uint64) {
		tp.send("a", fsm.CreateChannel("t", "old"))
		tp.now = tp.now.Add(findings.GoneFor)
	}, findings.Registry{Unheld: []findings.UnheldChannel{{Topic: "t", Channel: "old"}}}},
	"it was the last with an ephemeral topic": {func(tp *tape, _ uint64) {
		tp.send("b", fsm.CloseSession(tp.connect("b", 2, "e#ephemeral")))
	}, findings.Registry{Gone: []findings.GoneNsqd{{Name: "n2:4150", At: went}}}},
	"it went days ago": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.now = tp.now.Add(findings.GoneFor)
	}, findings.Registry{Idle: []string{"t"}}},
	"it may come back within the grace": {then: func(tp *tape, s uint64) { tp.send("a", fsm.Detach(s)) }},
	"it did not come back within the grace": {func(tp *tape, _ uint64) {
		tp.apply(fsm.EncodeCommands(fsm.LoseReplica("a", 1)))
		tp.apply(fsm.EncodeCommands(fsm.ExpireReplica("a", 1)))
	}, findings.Registry{
		Idle: []string{"t"},
		Gone: []findings.GoneNsqd{{Name: "n1:4150", At: went, Topics: []string{"t"}}},
	}},
	"another one has the topic": {func(tp *tape, s uint64) {
		tp.connect("b", 2, "t")
		tp.send("a", fsm.CloseSession(s))
	}, findings.Registry{Gone: []findings.GoneNsqd{{Name: "n1:4150", At: went}}}},
	"another one got the topic": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		tp.connect("b", 2, "t")
	}, findings.Registry{Gone: []findings.GoneNsqd{{Name: "n1:4150", At: went}}}},
	"two went": {func(tp *tape, s uint64) {
		other := tp.connect("b", 2, "u")
		tp.send("a", fsm.CloseSession(s))
		tp.now = tp.now.Add(time.Minute)
		tp.send("b", fsm.CloseSession(other))
	}, findings.Registry{Idle: []string{"t", "u"},
		Gone: []findings.GoneNsqd{{
			Name:   "n2:4150",
			At:     went.Add(time.Minute),
			Topics: []string{"u"},
		}, {Name: "n1:4150", At: went, Topics: []string{"t"}}}}},
	"two went at once": {func(tp *tape, s uint64) {
		other := tp.connect("b", 0, "u")
		tp.send("a", fsm.CloseSession(s))
		tp.send("b", fsm.CloseSession(other))
	}, findings.Registry{Idle: []string{"t", "u"},
		Gone: []findings.GoneNsqd{{Name: "n0:4150", At: went, Topics: []string{"u"}},
			{Name: "n1:4150", At: went, Topics: []string{"t"}}}}},
	"more went than the history has": {func(tp *tape, s uint64) {
		tp.send("a", fsm.CloseSession(s))
		for range history.Kept {
			tp.send("b", fsm.CloseSession(tp.send("b", fsm.OpenSession(nsqdInfo(2)))))
		}
	}, findings.Registry{
		Idle:     []string{"t"},
		Gone:     []findings.GoneNsqd{{Name: "n1:4150", At: went, Topics: []string{"t"}}, {Name: "n2:4150", At: went}},
		MoreGone: true,
	}},
	"topics that never had an nsqd": {func(tp *tape, _ uint64) {
		tp.send("a", fsm.CreateTopic("bare"))
		tp.send("a", fsm.CreateChannel("made", "c"))
	}, findings.Registry{Idle: []string{"made"}}},
	"it is connected to two of four": {func(tp *tape, _ uint64) {
		tp.connect("b", 1, "t")
	}, findings.Registry{Unused: []string{"c", "d"}}},
	"it is cut from one of two": {then: func(tp *tape, s uint64) {
		tp.connect("b", 1, "t")
		tp.send("a", fsm.Detach(s))
	}},
	"one of four is lost": {func(tp *tape, _ uint64) {
		tp.connect("b", 1, "t")
		tp.apply(fsm.EncodeCommands(fsm.LoseReplica("c", 1)))
	}, findings.Registry{Unused: []string{"d"}}},
	"two are connected to one each": {then: func(tp *tape, _ uint64) { tp.connect("b", 2, "t") }}, // behind a balancer
	"an address that leads nowhere": {func(tp *tape, _ uint64) {
		info := nsqdInfo(2)
		info.BroadcastAddress = "0.0.0.0"
		tp.send("a", fsm.OpenSession(info))
	}, findings.Registry{Addresses: []findings.WrongNsqd{{Name: "0.0.0.0:4150", Host: "h2"}}}},
	"one machine for all": {then: func(tp *tape, _ uint64) {
		info := nsqdInfo(2)
		info.BroadcastAddress, info.RemoteAddress = "127.0.0.1", "127.0.0.1:50000"
		tp.send("a", fsm.OpenSession(info))
	}},
}

func TestRegistryOf(t *testing.T) {
	for name, c := range registries {
		t.Run(name, func(t *testing.T) {
			tp := newTape(t, "a", "b", "c", "d")
			session := tp.connect("a", 1, "t")
			tp.now = went
			c.then(tp, session)
			got := registryOf(tp.State(), tp.now)
			for i := range got.Addresses {
				if got.Addresses[i].Fault == "" {
					t.Error("no fault is named")
				}
				got.Addresses[i].Fault = ""
			}
			got.Sole, got.Vacant = nil, nil        // TestSoleNsqds covers them.
			got.AllDrained = findings.AllDrained{} // TestAllDrained covers it.
			if !reflect.DeepEqual(got, c.want) {
				t.Errorf("%+v, want %+v", got, c.want)
			}
		})
	}
}

// A changed registry is scanned again, but at most once a second.
func TestRegistryScanIsRateLimited(t *testing.T) {
	tp := newTape(t, "a")
	w := &Watcher{}
	w.registryOf(tp.State())
	tp.send("a", fsm.CreateChannel("t", "c"))
	if got := w.registryOf(tp.State()); len(got.Idle) > 0 {
		t.Errorf("read twice in a second: %+v", got)
	}
	w.computedAt = w.computedAt.Add(-time.Second)
	if got := w.registryOf(tp.State()); len(got.Idle) != 1 {
		t.Errorf("a second later: %+v", got)
	}
}

// After its replica was paused, an nsqd reconnects within 15 s.
func TestUnusedForAWhile(t *testing.T) {
	tp := newTape(t, "a", "b", "c")
	tp.connect("a", 1, "t")
	tp.connect("b", 1, "t")
	w := &Watcher{}
	for _, step := range []struct {
		then func()
		want int
	}{
		{func() {}, 0},
		{func() { w.unused["c"] = w.unused["c"].Add(-enrolledBy) }, 1},
		{func() { tp.connect("c", 1, "t"); w.computedAt = w.computedAt.Add(-time.Second) }, 0},
	} {
		step.then()
		if got := w.registryOf(tp.State()).Unused; len(got) != step.want {
			t.Errorf("%q, want %d", got, step.want)
		}
	}
}

func TestUnheldChannelsKeepTheirAge(t *testing.T) {
	tp := newTape(t, "a")
	tp.connect("a", 1, "t")
	tp.send("a", fsm.CreateChannel("t", "first"))
	w := &Watcher{}
	w.registryOf(tp.State())
	w.registry.Unheld[0].Since = begun
	tp.send("a", fsm.CreateChannel("t", "second"))
	w.computedAt = w.computedAt.Add(-longestPause)
	if got := w.registryOf(tp.State()).Unheld; len(got) != 2 || got[0].Since != begun || !got[1].Since.After(begun) {
		t.Errorf("got %+v", got)
	}
}

// A channel counts as missing since the first scan that found it so, until one finds it everywhere.
func TestPartialChannelsKeepTheirAge(t *testing.T) {
	tp := newTape(t, "a")
	first, second := tp.connect("a", 1, "t"), tp.connect("a", 2, "t")
	tp.send("a", fsm.CreateChannel("t", "unheld"))
	w := &Watcher{}
	scanAfter := func(c fsm.Change) []findings.PartialChannel {
		tp.send("a", c)
		w.computedAt = w.computedAt.Add(-longestPause)
		return w.registryOf(tp.State()).Partial
	}
	if got := scanAfter(fsm.Register(first, "t", "d")); len(got) != 1 || got[0].Since.IsZero() {
		t.Fatalf("got %+v", got)
	}
	w.registry.Partial[0].Since = begun
	want := []findings.PartialChannel{{Topic: "t", Channel: "d", Nsqds: []string{"n2:4150"}, Lacking: 1, Since: begun}}
	if got := scanAfter(fsm.CreateTopic("other")); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := scanAfter(fsm.Register(second, "t", "d")); len(got) > 0 {
		t.Errorf("after the repair: %+v", got)
	}
	if got := scanAfter(fsm.Unregister(second, "t", "d")); len(got) != 1 || got[0].Since.Equal(begun) {
		t.Errorf("after it went missing again: %+v", got)
	}
}
