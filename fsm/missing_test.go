package fsm

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

func wantGaps(t *testing.T, s *State, topic string, want ...string) {
	t.Helper()
	var got []string
	for g := range s.Gaps(topic) {
		got = append(got, fmt.Sprintf("%s on %s lacks %v, has a channel: %t",
			g.Topic, g.Nsqd.BroadcastAddress, g.Missing, g.HasChannel))
	}
	if !slices.Equal(got, want) {
		t.Errorf("gaps of %s:\n%q, want\n%q", topic, got, want)
	}
}

func TestGaps(t *testing.T) {
	l := newTape(t)
	a, b := l.journal("a"), l.journal("b")
	one, oneAgain := a.identify(nsqd("h1")), b.identify(nsqd("h1"))
	two, three := a.identify(nsqd("h2")), a.identify(nsqd("h3"))
	a.send(Register(one, "t", "x"), Register(two, "t", "tail#ephemeral"), Register(three, "t", ""),
		Register(one, "u", "x"), Register(two, "u", "x"), CreateChannel("idle", "x"))
	b.send(Register(oneAgain, "t", "y")) // One session of an nsqd is enough.
	gaps := []string{"t on h2 lacks [x y], has a channel: true", "t on h3 lacks [x y], has a channel: false"}
	for _, s := range []*State{l.r.State(), restored(t, snapshot(t, l.r.State())).State()} {
		wantGaps(t, s, AllTopics, gaps...)
		wantGaps(t, s, "t", gaps...)
		wantGaps(t, s, "u")
		wantGaps(t, s, "unknown")
	}

	a.send(Register(two, "t", "x"), Register(two, "t", "y"), CloseSession(three), CreateChannel("u", "new"))
	wantGaps(t, l.r.State(), AllTopics,
		"u on h1 lacks [new], has a channel: true", "u on h2 lacks [new], has a channel: true")

	a.send(CreateChannel("t", "new"))
	wantGaps(t, l.r.State(), AllTopics,
		"t on h1 lacks [new], has a channel: true", "t on h2 lacks [new], has a channel: true",
		"u on h1 lacks [new], has a channel: true", "u on h2 lacks [new], has a channel: true")
}

// The findings scan all topics every few seconds.
func TestCompleteTopicsCostNoAllocations(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	for _, host := range []string{"h1", "h2"} {
		session := a.identify(nsqd(host))
		for i := range 100 {
			a.send(Register(session, fmt.Sprint("t", i), "c"))
		}
	}
	s := l.r.State()
	if n := testing.AllocsPerRun(10, func() { wantGaps(t, s, AllTopics) }); n > 10 {
		t.Errorf("%v allocations for 100 topics", n)
	}
}

func TestNsqdsWithout(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	for _, host := range []string{"hidden", "listed"} {
		a.send(Register(a.identify(nsqd(host)), "t", ""))
	}
	silent := a.identify(nsqd("silent"))
	a.send(Register(silent, "t", ""), SetActive(silent, false), Tombstone("t", "hidden:4151"))
	a.send(Register(a.identify(nsqd("complete")), "t", "c"))
	for range l.r.State().NsqdsWithout(Name{"t", "c"}) {
		break // An iterator that went on would panic.
	}
	for name, want := range map[Name]map[ProducerInfo]bool{
		{"t", "c"}:       {nsqd("hidden"): false, nsqd("listed"): true, nsqd("silent"): false},
		{"t", "unknown"}: nil,
		{"unknown", "c"}: nil,
	} {
		if got := maps.Collect(l.r.State().NsqdsWithout(name)); !maps.Equal(got, want) {
			t.Errorf("%v: got %v, want %v", name, got, want)
		}
	}
}

// An nsqd counts once, even if it has so many sessions that they form several cohorts.
func TestPartialChannels(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	for range cohortSize {
		a.send(Register(a.identify(nsqd("h1")), "t", ""))
	}
	one, two := a.identify(nsqd("h1")), a.identify(nsqd("h2"))
	a.send(Register(one, "t", "all"), Register(two, "t", "all"), Register(two, "t", "some"), CreateChannel("t", "none"))
	a.send(Register(two, "t", "more"))
	want := map[Name]int{{"t", "more"}: 1, {"t", "some"}: 1}
	if got := maps.Collect(l.r.State().PartialChannels); !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
	for range l.r.State().PartialChannels {
		break // An iterator that went on would panic.
	}
}
