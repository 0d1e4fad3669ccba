package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// lookups returns the /lookup body of every test topic, or "" for a topic that does not exist.
func lookups(s *State) map[string]string {
	all := map[string]string{}
	for _, name := range topicNames {
		body, _ := s.Lookup(name)
		all[name] = string(body)
	}
	return all
}

// For any two states of a history, ChangedSince must return every topic whose lookup differs, and
// only topics that an entry in between created or modified.
func TestChangedSince(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld()
		states := []*State{w.r.State()}
		actions := w.actions()
		actions[""] = func(*rapid.T) { states = append(states, w.r.State()) }
		t.Repeat(actions)
		for _, newer := range states {
			after := lookups(newer)
			for _, older := range states {
				if older.Index() > newer.Index() {
					continue
				}
				before := lookups(older)
				changed, known := newer.ChangedSince(older.Index())
				if !known || !slices.IsSorted(changed) {
					t.Fatalf("since %d at %d: %v, %v", older.Index(), newer.Index(), changed, known)
				}
				for _, name := range topicNames {
					in := slices.Contains(changed, name)
					if before[name] != after[name] && !in {
						t.Fatalf("%s changed between %d and %d, but is not among %v",
							name, older.Index(), newer.Index(), changed)
					}
					if after[name] != "" && in != (newer.Modified(WatchKey{Topic: name}) > older.Index()) {
						t.Fatalf("%s, modified at %d, is among the changed since %d: %v",
							name, newer.Modified(WatchKey{Topic: name}), older.Index(), in)
					}
				}
				checkModifiedSince(t, newer, older.Index(), changed, after)
				checkProducerDiffs(t, older, newer)
			}
		}
	})
}

// checkProducerDiffs compares DiffProducers, both new and cached, with the results of two lookups.
func checkProducerDiffs(t *rapid.T, older, newer *State) {
	for _, name := range slices.Concat(topicNames, topicNames) {
		if name == AllTopics {
			continue
		}
		before, _ := older.LookupResult(name)
		after, exists := newer.LookupResult(name)
		var unlisted []ProducerKey
		for _, p := range before.Producers {
			isSame := func(o ProducerInfo) bool { return o.Producer() == p.Producer() }
			if !slices.ContainsFunc(after.Producers, isSame) {
				unlisted = append(unlisted, p.Producer())
			}
		}
		diff, found := newer.DiffProducers(older, name)
		if found != exists || (found && (diff.Before != len(before.Producers) ||
			!slices.Equal(diff.Unlisted, unlisted) ||
			diff.Changed == slices.Equal(before.Producers, after.Producers))) {
			t.Fatalf("%s from %v to %v: %+v", name, before.Producers, after.Producers, diff)
		}
	}
}

// ModifiedSince returns the sorted names of the existing topics that were modified after index.
func (s *State) ModifiedSince(index uint64) (names []string) {
	for name, modified := range s.TopicsAfter("") {
		if modified > index {
			names = append(names, name)
		}
	}
	return names
}

// checkModifiedSince checks that ModifiedSince returns the changed topics that exist.
func checkModifiedSince(t *rapid.T, s *State, index uint64, changed []string, lookups map[string]string) {
	want := slices.DeleteFunc(slices.Clone(changed), func(name string) bool { return lookups[name] == "" })
	if got := s.ModifiedSince(index); !slices.Equal(got, want) {
		t.Fatalf("modified since %d: %v, want %v of %v", index, got, want, changed)
	}
}

// The changes since an index are known for as long as the ring holds an entry at or before that
// index.
func TestChangedSinceAfterEviction(t *testing.T) {
	r := New()
	add := r.modified.add
	add(1, "a")
	add(2, "b", "c")
	add(3, slices.Repeat([]string{"d"}, modifiedKept-4)...) // Together with index 0, this fills the ring.
	expectSince := func(after, upTo uint64, want ...string) {
		t.Helper()
		s := State{Head: &Head{index: upTo}, modified: &r.modified}
		if got, known := s.ChangedSince(after); !known || !slices.Equal(got, want) {
			t.Errorf("since %d up to %d: %v, %v; want %v", after, upTo, got, known, want)
		}
	}
	expectForgotten := func(after uint64) {
		t.Helper()
		s := State{Head: &Head{index: 99}, modified: &r.modified}
		if got, known := s.ChangedSince(after); known {
			t.Errorf("since %d: %v is known", after, got)
		}
	}
	expectSince(0, 99, "a", "b", "c", "d")
	expectSince(0, 2, "a", "b", "c")
	expectSince(1, 99, "b", "c", "d")
	add(5, "e") // Evicts index 0.
	expectForgotten(0)
	expectSince(1, 99, "b", "c", "d", "e")
	add(6, "f", "g") // Evicts entry 1 and the first name of entry 2.
	expectForgotten(1)
	expectSince(2, 99, "d", "e", "f", "g")
	expectSince(4, 5, "e")
	expectSince(6, 99)
	r.modified.reset(7, "")
	expectForgotten(6)
	expectSince(7, 99)
	add(8, "h")
	expectSince(7, 99, "h")
}

// Changes from before a snapshot are unknown, even to a state that predates the restore.
func TestChangedAfterRestore(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	a.send(CreateTopic("t"))
	before := l.r.State()
	a.send(CreateTopic("u"))
	snap := snapshot(t, l.r.State())
	if err := l.r.Restore(bytes.NewReader(snap)); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*State{before, l.r.State()} {
		if got, known := s.ChangedSince(1); known {
			t.Errorf("at %d: %v", s.Index(), got)
		}
	}
	restored := l.r.State().Index()
	a.send(CreateTopic("v"))
	if got, known := l.r.State().ChangedSince(restored); !known || !slices.Equal(got, []string{"v"}) {
		t.Errorf("got %v, %v", got, known)
	}
}

// BenchmarkChangedSince compares ChangedSince and ModifiedSince for one change among 100,000
// topics.
func BenchmarkChangedSince(b *testing.B) {
	r := applyAll(b, storm(1000, 100, false))
	s := r.State()
	for _, way := range []struct {
		name string
		ask  func() int
	}{
		{"ring", func() int { names, _ := s.ChangedSince(s.Index() - 1); return len(names) }},
		{"scan", func() int { return len(s.ModifiedSince(s.Index() - 1)) }},
	} {
		b.Run(way.name, func(b *testing.B) {
			found := 0
			for b.Loop() {
				found = way.ask()
			}
			b.ReportMetric(float64(found), "found")
			if found == 0 {
				b.Fatal(fmt.Sprint(s.Index()))
			}
		})
	}
}
