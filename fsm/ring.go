package fsm

import (
	"errors"
	"iter"
	"slices"
	"sync"
)

const (
	// fingerprintsKept is the number of recent fingerprints that a registry remembers.
	fingerprintsKept = 4096
	// modifiedKept is the number of modified topic names that a registry remembers. Even a
	// registration storm takes about a second to fill the ring, whereas watchers read it every few
	// milliseconds.
	modifiedKept = 1 << 16
)

// ErrIndexTooOld means that the registry no longer remembers the fingerprint at that index.
var ErrIndexTooOld = errors.New("index is too old")

// ring holds the most recent values, up to a fixed number. Each value is tagged with the index of
// its entry.
type ring[T any] struct {
	size int
	mu   sync.RWMutex
	// values is in index order, and wraps around once the ring is full.
	values []indexed[T]
	// next is the position of the next value in a full ring.
	next int
}

type indexed[T any] struct {
	index uint64
	value T
}

func (r *ring[T]) add(index uint64, values ...T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, value := range values {
		if len(r.values) < r.size {
			r.values = append(r.values, indexed[T]{index, value})
			continue
		}
		r.values[r.next] = indexed[T]{index, value}
		r.next = (r.next + 1) % r.size
	}
}

// reset replaces the contents of the ring with one value.
func (r *ring[T]) reset(index uint64, value T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.values = []indexed[T]{{index, value}}
	r.next = 0
}

// newestFirst calls yield for each value with the index of its entry.
func (r *ring[T]) newestFirst(yield func(uint64, T) bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	at := r.next
	for range r.values {
		if at--; at < 0 {
			at = len(r.values) - 1
		}
		if !yield(r.values[at].index, r.values[at].value) {
			return
		}
	}
}

// FingerprintAt returns the fingerprint after all entries up to the given index, or ErrIndexTooOld
// if that fingerprint has been evicted. For an index beyond the last applied entry, the result is
// the current fingerprint, so callers must check the index themselves.
func (r *Registry) FingerprintAt(index uint64) (Fingerprint, error) {
	for at, f := range r.fingerprints.newestFirst {
		if at <= index {
			return f, nil
		}
	}
	return Fingerprint{}, ErrIndexTooOld
}

// ChangedSince returns the sorted names of the topics whose Lookup may have changed after index.
// The result can include topics that were deleted, or created and deleted, in the meantime.
//
// The second result is false if the registry does not remember that far back. The caller can then
// fall back to TopicsAfter, which does not report deletions. A topic can have been deleted only
// if Modified(WatchKey{Topics: true}) is greater than index.
func (s *State) ChangedSince(index uint64) (topics []string, known bool) {
	for at, name := range s.modified.newestFirst {
		if at <= index {
			// The ring reaches back to the requested index, so no later change has been evicted.
			known = true
			break
		}
		if at <= s.index {
			topics = append(topics, name)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics), known
}

// TopicsAfter yields the existing topics whose names follow the given one, in order, each with the
// index of its last change.
func (s *State) TopicsAfter(after string) iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		s.topics.Ascend(after, func(name string, t *topic) bool {
			return name == after || !t.isRegistered || yield(name, t.modifiedIndex)
		})
	}
}
