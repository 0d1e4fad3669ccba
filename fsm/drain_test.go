package fsm

import (
	"errors"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// publishers returns the broadcast addresses of a topic's publishers. A star marks the ones that
// hold the topic.
func publishers(r *Registry, topic string) string {
	var names []string
	for _, p := range r.State().Publishers(topic) {
		name := p.BroadcastAddress
		if p.HasTopic {
			name += "*"
		}
		names = append(names, name)
	}
	return strings.Join(names, " ")
}

func wantPublishers(t *testing.T, r *Registry, topic, want string) {
	t.Helper()
	if got := publishers(r, topic); got != want {
		t.Fatalf("publishers of %q are %q, want %q", topic, got, want)
	}
}

// Draining survives a disconnect, applies to topics that are created later, and does not affect
// lookups.
func TestDrain(t *testing.T) {
	l := newTape(t)
	l.decide(RaiseFormat(2))
	a := l.journal("a")
	one, two := a.identify(nsqd("h1")), a.identify(nsqd("h2"))
	a.send(Register(one, "t", "c"))
	wantPublishers(t, l.r, "t", "h1* h2")
	wantPublishers(t, l.r, "new", "h1 h2")
	a.send(Drain("h1:4151", "the disk is old").AskedBy(Requester{"10.0.0.9", "ci"}),
		Register(one, "later", ""), Register(two, "t", ""))
	for _, topic := range []string{"", "t", "later", "new"} {
		if got := strings.Trim(publishers(l.r, topic), "*"); got != "h2" {
			t.Errorf("publishers of %q are %q", topic, got)
		}
	}
	wantProducers(t, l.r, "t", "h1 h2")
	a.send(CloseSession(one))
	l.r = restored(t, snapshot(t, l.r.State()))
	if got := l.r.State().Drained(); len(got) != 1 || got[0] != (Drained{h1, "h1:4151", "the disk is old", "h1"}) {
		t.Errorf("drained nsqds after the disconnect = %+v", got)
	}
	a.send(Drain("h1:4151", "")) // An empty reason keeps the existing one.
	a.identify(nsqd("h1"))
	wantPublishers(t, l.r, "", "h2")
	rows, _ := l.r.State().FindProducers(Search{Limit: 9})
	if len(rows) != 2 || rows[0].Drained == nil || *rows[0].Drained != "the disk is old" || rows[1].Drained != nil {
		t.Errorf("rows %+v", rows)
	}
	a.send(Undrain("h1:4151"), Undrain("h1:4151"))
	wantPublishers(t, l.r, "", "h1 h2")
	if err := a.result(Drain("h3:4151", "")); !errors.Is(err, ErrNodeUnknown) {
		t.Errorf("draining an unknown nsqd: %v", err)
	}
	var said []history.Kind
	for _, r := range l.r.State().History(history.Filter{Producer: "h1:4150"}) {
		if r.Kind >= history.NsqdDrained {
			said = append(said, r.Kind)
			if r.Kind == history.NsqdDrained && (r.Address != "10.0.0.9" || r.Caller != "ci") {
				t.Errorf("record %+v", r)
			}
		}
	}
	if len(said) != 2 || said[0] != history.NsqdDrained || said[1] != history.NsqdUndrained {
		t.Errorf("history = %v", said)
	}
}

// A tombstoned nsqd is not a publisher, because a message would recreate the topic that is being
// deleted there.
func TestTombstonedIsNoPublisher(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	one, two := a.identify(nsqd("h1")), a.identify(nsqd("h2"))
	a.send(Register(one, "t", ""), Register(two, "t", ""), Tombstone("t", "h1:4151"), SetActive(two, false))
	wantPublishers(t, l.r, "t", "")
	wantPublishers(t, l.r, "other", "h1")
}

// Drain requires format 2, because an older replica would stop at the unknown kind.
func TestDrainNeedsFormat2(t *testing.T) {
	h := Header{"a", 1, 4}
	for format := range uint64(2) {
		malformedAt(t, "Drain", format, journalEntry(h, CreateTopic("good"), Drain("h:4151", "")))
		malformedAt(t, "Undrain", format, journalEntry(h, CreateTopic("good"), Undrain("h:4151")))
	}
}

// Clients wait for changes to Publishers by watching the nodes, so every change must advance that
// index.
func TestPublishersChangeWithNodes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld()
		w.maybeRaise(t)
		all := func() (said string) {
			for _, topic := range append([]string{""}, topicNames...) {
				said += render(w.r.State().Publishers(topic)) + "\n"
			}
			return said
		}
		said, modified := all(), w.r.State().Modified(WatchKey{Nodes: true})
		actions := w.actions()
		actions[""] = func(t *rapid.T) {
			before, at := said, modified
			said, modified = all(), w.r.State().Modified(WatchKey{Nodes: true})
			if said != before && modified == at {
				t.Fatalf("since %d the publishers have changed from\n%s to\n%s", at, before, said)
			}
		}
		t.Repeat(actions)
	})
}

func TestHoldsDrain(t *testing.T) {
	// Each session is a hostname, with a mark if it is inactive or an orphan. The drained nsqd is "old".
	for sessions, want := range map[string][2]bool{
		"old":              {true, false},
		"old:inactive":     {true, false},
		"old:orphan":       {true, false},
		":unnamed":         {true, false},
		"new":              {false, true},
		"old new":          {true, true},
		"old:inactive new": {false, true},
		"old:orphan new":   {false, true},
	} {
		l := newTape(t)
		l.decide(RaiseFormat(2))
		a := l.journal("a")
		for session := range strings.FieldsSeq(sessions) {
			info, mark := nsqd("h1"), ""
			info.Hostname, mark, _ = strings.Cut(session, ":")
			number := a.identify(info)
			a.send(map[string][]Change{"inactive": {SetActive(number, false)}, "orphan": {Detach(number)}}[mark]...)
		}
		if own, other := l.r.State().HoldsDrain(Drained{Producer: h1, Hostname: "old"}); [2]bool{own, other} != want {
			t.Errorf("%s: own %v, other %v; want %v", sessions, own, other, want)
		}
		if _, other := l.r.State().HoldsDrain(Drained{Producer: h1}); other {
			t.Errorf("%s: a drain without a hostname has been taken over", sessions)
		}
	}
}
