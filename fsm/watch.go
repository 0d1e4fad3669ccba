package fsm

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// WatchKey names a part of the registry. Exactly one of its fields is set.
type WatchKey struct {
	Topic  string // a topic: its channels and producers; AllTopics: any topic
	Topics bool   // the list of topics
	Nodes  bool   // the answer to /nodes
	All    bool   // any entry that is applied
}

// Watcher learns of changes of its keys. Other changes cost it nothing.
type Watcher struct {
	// C has a value after a change, and sometimes without one: read the state again.
	C chan struct{}

	registry *Registry
	keys     []WatchKey
	changed  map[string]struct{} // topics since the last Take; nil if every one may have changed
}

// watchers holds the watchers by key. An entry wakes them while it holds the registry's lock, so
// that Take returns the newest state together with all changes up to it.
type watchers struct {
	mu    sync.Mutex
	byKey map[WatchKey]map[*Watcher]struct{}
}

// Watch returns a Watcher for changes of what the keys name. Read the state after this call, so that no change is
// missed. The caller must stop the Watcher.
func (r *Registry) Watch(keys ...WatchKey) *Watcher {
	w := &Watcher{C: make(chan struct{}, 1), registry: r, keys: keys}
	all := &r.watchers
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, key := range keys {
		of := all.byKey[key]
		if of == nil {
			of = make(map[*Watcher]struct{})
			key.Topic = strings.Clone(key.Topic) // because it may share the memory of a whole request
			all.byKey[key] = of
		}
		of[w] = struct{}{}
	}
	return w
}

// Stop ends the watch. It may be called more than once.
func (w *Watcher) Stop() {
	all := &w.registry.watchers
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, key := range w.keys {
		delete(all.byKey[key], w)
		if len(all.byKey[key]) == 0 {
			delete(all.byKey, key)
		}
	}
}

// Take returns the newest state, and which topics of the keys have changed since the last Take, sorted. The first Take
// returns all of them, and so does the one after a Restore.
func (w *Watcher) Take() (newest *State, changed []string) {
	w.registry.mu.Lock()
	defer w.registry.mu.Unlock()
	all := &w.registry.watchers
	all.mu.Lock()
	defer all.mu.Unlock()
	select {
	case <-w.C:
	default:
	}
	if w.changed == nil {
		w.changed = make(map[string]struct{})
		for _, key := range w.keys {
			changed = append(changed, key.Topic)
		}
		slices.Sort(changed)
	} else {
		changed = slices.Sorted(maps.Keys(w.changed))
		clear(w.changed)
	}
	return w.registry.renewState(w.registry.head.Load()), changed
}

// Watchers returns the number of watches that are not stopped.
func (r *Registry) Watchers() int {
	r.watchers.mu.Lock()
	defer r.watchers.mu.Unlock()
	n := 0
	for _, of := range r.watchers.byKey { // order does not matter: a sum
		n += len(of)
	}
	return n
}

// wakeWatchers wakes the watchers of everything that the entry has changed.
func (r *Registry) wakeWatchers() {
	all := &r.watchers
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.byKey) == 0 {
		return
	}
	all.wake(WatchKey{All: true})
	if r.listed.topics == r.index {
		all.wake(WatchKey{Topics: true})
	}
	if r.listed.nodes == r.index {
		all.wake(WatchKey{Nodes: true})
	}
	if len(r.touched) > 0 {
		all.wake(WatchKey{Topic: AllTopics})
	}
	for _, name := range r.touched {
		all.wake(WatchKey{Topic: name})
	}
}

func (all *watchers) wake(key WatchKey) {
	for w := range all.byKey[key] { // order does not matter: all of them wake
		if w.changed != nil {
			w.changed[key.Topic] = struct{}{}
		}
		w.wake()
	}
}

// replace makes s the newest state after a Restore. Everything counts as changed.
func (r *Registry) replace(s *State) {
	all := &r.watchers
	all.mu.Lock()
	defer all.mu.Unlock()
	r.latest.Store(s)
	for _, of := range all.byKey { // order does not matter: all of them wake
		for w := range of {
			w.changed = nil
			w.wake()
		}
	}
}

func (w *Watcher) wake() {
	select {
	case w.C <- struct{}{}:
	default: // already woken
	}
}
