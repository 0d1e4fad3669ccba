package fsm

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"pgregory.net/rapid"
)

// A State has the same contents no matter after which entries States were requested, and it never
// includes later entries.
func TestStatesBuiltOnDemand(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		entries := randomLog(t)
		one := &replayed{r: New()}
		each := map[uint64]*State{}
		for _, e := range entries {
			one.replay(t, []logged{e}, false)
			each[e.index] = one.r.State()
		}

		r := New()
		var seen []*State
		for i, e := range entries {
			o, err := r.Apply(e.index, e.data)
			if err != nil {
				t.Fatalf("apply: %v", err)
			}
			if got := said(o); got != one.said[i] {
				t.Fatalf("entry %d: %s, with a State of each entry %s", e.index, got, one.said[i])
			}
			if f, err := r.FingerprintAt(e.index); err != nil || f != each[e.index].Fingerprint() {
				t.Fatalf("fingerprint at %d: %v, %v", e.index, f, err)
			}
			if rapid.Bool().Draw(t, "ask") || i == len(entries)-1 {
				if seen = append(seen, r.State()); r.State().Index() != e.index {
					t.Fatalf("the State after entry %d is of %d", e.index, r.State().Index())
				}
			}
		}
		for _, s := range seen { // Read them only after many later entries.
			want := each[s.Index()]
			if !slices.Equal(snapshot(t, s), snapshot(t, want)) {
				t.Fatalf("state %d differs from that of a registry that was read after each entry", s.Index())
			}
			if d := ask(s, topicNames).diff(ask(want, topicNames)); d != "" {
				t.Fatalf("state %d: %s", s.Index(), d)
			}
			if s.Modified(WatchKey{Topics: true}) != want.Modified(WatchKey{Topics: true}) ||
				s.Modified(WatchKey{Nodes: true}) != want.Modified(WatchKey{Nodes: true}) {
				t.Fatalf("state %d: listings have different Modified indexes", s.Index())
			}
		}
	})
}

// Topics are listed completely and in order even when more than maxUnsorted are pending.
func TestManyNewTopics(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	want := slices.Sorted(manyNames(3 * maxUnsorted / 2))
	for _, name := range slices.Backward(want) {
		a.send(CreateTopic(name))
	}
	a.send(DeleteTopic(want[0]), DeleteTopic(want[maxUnsorted]), CreateTopic(want[0]))
	want = slices.Delete(want, maxUnsorted, maxUnsorted+1)
	var got []string
	l.r.State().Contents(func(topic string, exists bool, _ []string) bool {
		got = append(got, topic)
		return exists
	})
	if !slices.Equal(got, want) {
		t.Errorf("%d topics, want %d", len(got), len(want))
	}
}

// Concurrent readers see each entry completely or not at all, and never see an older state after a
// newer one.
func TestStatesWhileEntriesArrive(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	done := make(chan struct{})
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for last := uint64(0); ; {
				s := l.r.State()
				if s.Index() < last || s.Counts().Topics%2 != 0 {
					t.Errorf("got the State of entry %d, with %d topics, after the State of entry %d",
						s.Index(), s.Counts().Topics, last)
				}
				last = s.Index()
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}
	for name := range manyNames(5000) {
		a.send(CreateTopic(name), CreateTopic(name+"-twin"))
	}
	close(done)
	readers.Wait()
}

// An entry wakes only the watchers of the resources that it changed.
func TestEntryWakes(t *testing.T) {
	r := New()
	things := []WatchKey{{Topic: "first"}, {Topics: true}, {Nodes: true}, {All: true}}
	var watchers []*Watcher
	for _, key := range things {
		watchers = append(watchers, r.Watch(key))
	}
	other := r.Watch(WatchKey{Topic: "other"})
	apply := func(index uint64, changes ...Change) {
		t.Helper()
		if _, err := r.Apply(index,
			journalEntry(Header{"a", index, 1}, append([]Change{OpenReplica("a")}, changes...)...)); err != nil {
			t.Fatal(err)
		}
	}
	apply(1, CreateTopic("first"), OpenSession(nsqd("h1")))
	for i, w := range watchers {
		if !woken(w) {
			t.Errorf("%+v is not woken", things[i])
		}
	}
	if woken(other) {
		t.Error("a watcher of an unchanged resource was woken")
	}
	apply(2, CreateTopic("second"))
	if woken(watchers[0]) {
		t.Error("an earlier entry woke the watcher")
	}
	if topics, known := r.State().ChangedSince(1); !known || !slices.Equal(topics, []string{"second"}) {
		t.Errorf("changed since 1: %q, known %v", topics, known)
	}
}

// No State is built while nobody reads. Each Read makes one more entry build its State eagerly. A
// slow entry publishes the preceding State first, so that reads do not wait for it.
func TestWhenStatesAreBuilt(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	s := a.identify(nsqd("h"))
	register := func() uint64 { return a.send(Register(s, fmt.Sprint("t", l.index), "")).Last }
	made := func(when string, want uint64) {
		t.Helper()
		if got := l.r.latestState.Load().index; got != want {
			t.Errorf("%s: the newest State is of entry %d, want %d", when, got, want)
		}
	}
	l.r.State()
	last := l.index
	register()
	made("nobody reads", last)
	const reads = 3
	for range reads {
		l.r.Read()
	}
	for range reads {
		register()
		made("somebody has read", l.index)
	}
	last = l.index
	register()
	made("that was long ago", last)
	last = l.index
	a.send(CloseSession(s))
	made("an entry may take long", last)
}

// A session that keeps registering and unregistering the same topics uses bounded memory, and still
// releases everything when it ends.
func TestSessionIndexIsBounded(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	s := a.identify(nsqd("h"))
	for i := range 1000 {
		name := fmt.Sprint("t", i%30)
		a.send(Register(s, name, "c"))
		if i < 970 {
			a.send(Unregister(s, name, ""))
		}
	}
	c := l.r.cohorts[l.r.sessions[a.key(s)].cohort]
	if c.topicCount != 30 || len(c.topics) > 3*30+16 {
		t.Errorf("the cohort holds %d topics and indexes %d names", c.topicCount, len(c.topics))
	}
	a.send(CloseSession(s))
	for i := range 30 {
		if got := producers(t, l.r, fmt.Sprint("t", i)); got != "" {
			t.Errorf("topic %d still lists %s", i, got)
		}
	}
}
