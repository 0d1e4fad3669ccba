package fsm

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// told is a response together with its Modified index.
type told struct {
	index uint64
	body  string
}

func tell(s *State) map[string]told {
	all := map[string]told{
		"topics": {s.Modified(WatchKey{Topics: true}), string(s.Topics())},
		"nodes":  {s.Modified(WatchKey{Nodes: true}), string(s.Nodes())},
	}
	for _, name := range append([]string{AllTopics}, topicNames...) {
		index := s.Modified(WatchKey{Topic: name})
		body, ok := s.Lookup(name)
		all["lookup of "+name] = told{index, fmt.Sprintf("%v %s", ok, body)}
		all["channels of "+name] = told{index, string(s.Channels(name))}
	}
	return all
}

// Modified indexes never decrease, they increase whenever the response changes, and they survive a
// snapshot.
func TestModifiedTracksEveryChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld()
		w.rule(t, RaiseFormat(1))
		before := tell(w.r.State())
		actions := w.actions()
		actions["restore"] = w.restore
		actions[""] = func(t *rapid.T) {
			now, copied := tell(w.r.State()), tell(restored(t, snapshot(t, w.r.State())).State())
			for what, is := range now {
				was := before[what]
				if is.index < was.index || is.body != was.body && is.index == was.index {
					t.Fatalf("%s: %+v after %+v", what, is, was)
				}
				if copied[what] != is {
					t.Fatalf("%s: %+v from a snapshot, is %+v", what, copied[what], is)
				}
			}
			before = now
		}
		t.Repeat(actions)
	})
}

// The index advances when the last channel of a deleted ephemeral topic is deleted.
func TestModifiedOfChannelsWithoutATopic(t *testing.T) {
	const name = "t#ephemeral"
	l := newTape(t)
	l.decide(RaiseFormat(1))
	a := l.journal("a")
	session := a.identify(nsqd("h1"))
	a.send(Register(session, name, "c"), Register(session, name, "d"))
	a.send(Unregister(session, name, ""))
	for _, channel := range []string{"c", "d"} {
		before := l.r.State()
		a.send(DeleteChannel(name, channel))
		if was, is := before.Modified(WatchKey{Topic: name}),
			l.r.State().Modified(WatchKey{Topic: name}); is != l.index {
			t.Errorf("without %s: modified at %d, was at %d, want %d", channel, is, was, l.index)
		}
	}
}
