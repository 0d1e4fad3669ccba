package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
)

// ready reports whether C has a value.
func (w *Watcher) ready() bool { return len(w.C) > 0 }

// watchTopics returns a Watcher of the topics.
func watchTopics(r *Registry, topics ...string) *Watcher {
	keys := make([]WatchKey, len(topics))
	for i, name := range topics {
		keys[i].Topic = name
	}
	return r.Watch(keys...)
}

// Take returns the topics that have changed, and a change wakes only the watchers of its topic.
func TestTake(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	a.send(CreateTopic("t"))
	one, both, other, all := watchTopics(l.r, "t"), watchTopics(l.r, "t", "u"), watchTopics(l.r, "v"),
		watchTopics(l.r, AllTopics)
	watchers := []*Watcher{one, both, other, all}
	take := func(want ...string) {
		t.Helper()
		for i, s := range watchers {
			got := "asleep"
			if s.ready() {
				state, changed := s.Take()
				if got = fmt.Sprint(changed); state != l.r.State() {
					t.Errorf("watcher %d got an old state", i)
				}
			}
			if got != want[i] {
				t.Errorf("watcher %d: %s, want %s", i, got, want[i])
			}
		}
	}
	for _, w := range watchers {
		w.wake() // the first Take returns every topic
	}
	take("[t]", "[t u]", "[v]", "[*]")
	take("asleep", "asleep", "asleep", "asleep")
	a.send(CreateTopic("elsewhere"))
	take("asleep", "asleep", "asleep", "[*]")
	a.send(OpenSession(nsqd("h1"))) // modifies no topic
	take("asleep", "asleep", "asleep", "asleep")
	a.send(CreateTopic("u"))
	a.send(CreateChannel("u", "c"))
	take("asleep", "[u]", "asleep", "[*]")
	a.send(CreateChannel("t", "c"))
	take("[t]", "[t]", "asleep", "[*]")
	both.Stop()
	a.send(DeleteTopic("t"))
	take("[t]", "asleep", "asleep", "[*]")
	restoreOwnSnapshot(t, l.r)
	take("[t]", "asleep", "[v]", "[*]")
	for _, s := range []*Watcher{one, other, all} {
		s.Stop()
	}
	if n := len(l.r.watchers.byKey); n != 0 {
		t.Errorf("%d entries are left", n)
	}
}

func restoreOwnSnapshot(t *testing.T, r *Registry) {
	t.Helper()
	if err := r.Restore(bytes.NewReader(snapshot(t, r.State()))); err != nil {
		t.Fatal(err)
	}
}

// A reader that looks up only the topics returned by Take stays up to date while other watchers
// start and stop.
func TestConcurrentWatchers(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	var names []string
	for i := range 200 {
		names = append(names, fmt.Sprintf("t%03d", i))
	}
	done := make(chan struct{})
	var readers sync.WaitGroup
	for i := range 8 {
		random := rand.New(rand.NewPCG(uint64(i), 1))
		readers.Go(func() {
			for {
				own := slices.DeleteFunc(slices.Clone(names), func(string) bool { return random.IntN(3) == 0 })
				followTopics(t, l.r, own, 1+random.IntN(50), done)
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}
	random := rand.New(rand.NewPCG(99, 1))
	for range 5000 {
		name := names[random.IntN(len(names))]
		a.send([]Change{CreateTopic(name), CreateChannel(name, "c"), DeleteTopic(name)}[random.IntN(3)])
	}
	close(done)
	readers.Wait()
	if n := len(l.r.watchers.byKey); n != 0 {
		t.Errorf("%d topics have subscribers", n)
	}
}

// followTopics calls Take several times, or until done is closed.
func followTopics(t *testing.T, r *Registry, names []string, times int, done <-chan struct{}) {
	s := watchTopics(r, names...)
	defer s.Stop()
	known := map[string]string{}
	for range times {
		state, changed := s.Take()
		for _, name := range changed {
			known[name] = lookupText(state, name)
		}
		for _, name := range names {
			if is := lookupText(state, name); known[name] != is {
				t.Errorf("at %d %s is %q, known is %q", state.Index(), name, is, known[name])
				return
			}
		}
		select {
		case <-s.C:
		case <-done:
			return
		}
	}
}

func lookupText(s *State, name string) string {
	body, ok := s.Lookup(name)
	return fmt.Sprint(string(body), ok)
}
