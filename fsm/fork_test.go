package fsm

import (
	"fmt"
	"runtime"
	"testing"

	"pgregory.net/rapid"
)

// A fork of any state applies the rest of the log with the same result as its origin, and changes no state that
// it shares topics with.
func TestForkFollowsTheLog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld()
		w.maybeRaise(t)
		var kept []keptState
		actions := w.actions()
		actions[""] = func(*rapid.T) { kept = append(kept, keptState{w.r.State(), w.m.ask()}) }
		t.Repeat(actions)

		from, last := rapid.SampledFrom(kept).Draw(t, "origin"), kept[len(kept)-1]
		fork := from.state.Fork()
		if d := ask(fork.State(), topicNames).diff(from.said); d != "" {
			t.Fatalf("the fork differs from its origin: %s", d)
		}
		for _, e := range w.entries {
			if e.index > from.state.Index() {
				mustApply(t, fork, e.index, e.data)
			}
		}
		if d := ask(fork.State(), topicNames).diff(last.said); d != "" {
			t.Fatalf("the fork has diverged: %s", d)
		}
		if got, want := fork.Head(), last.state; got.Fingerprint() != want.Fingerprint() ||
			got.Footprint() != want.Footprint() {
			t.Fatalf("the fork has the head %+v, want %+v", got, want.Head)
		}
		for i, k := range kept {
			if d := ask(k.state, topicNames).diff(k.said); d != "" {
				t.Fatalf("the fork has changed state %d: %s", i, d)
			}
		}
	})
}

// The limits on memory count on a fork being small at first, and never larger than its origin.
func TestMemoryOfAFork(t *testing.T) {
	const topics = 20_000
	before := heap()
	l := newTape(t)
	j := l.journal("a")
	session := j.identify(nsqd("h"))
	for i := range topics {
		j.send(Register(session, fmt.Sprint("topic-", i), "channel"))
	}
	origin := l.r.State()
	withOrigin := heap()
	size := withOrigin - before

	fork := origin.Fork()
	fresh := heap() - withOrigin
	fork.DropSessions([]SessionKey{j.key(session)})
	fork.State()
	changed := heap() - withOrigin
	t.Logf("bytes per topic: registry %d, fork %d, and %d once every topic has changed",
		size/topics, fresh/topics, changed/topics)
	if fresh > size/4 || changed > size*9/10 {
		t.Errorf("the registry takes %d bytes, its fork %d, and then %d", size, fresh, changed)
	}
	runtime.KeepAlive(l)
	runtime.KeepAlive(fork)
}
