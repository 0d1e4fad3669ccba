package measure

import (
	"slices"
	"sync"
	"time"
)

// Recent keeps the latest few durations of an operation. The zero value is empty. It is safe for
// concurrent use.
type Recent struct {
	mu        sync.Mutex
	durations [15]time.Duration
	added     uint64
}

func (r *Recent) add(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.durations[r.added%uint64(len(r.durations))] = d
	r.added++
}

// Median returns the median of the durations, or 0 if there are none.
func (r *Recent) Median() time.Duration {
	r.mu.Lock()
	durations, added := r.durations, r.added
	r.mu.Unlock()
	if added == 0 {
		return 0
	}
	kept := durations[:min(added, uint64(len(durations)))]
	slices.Sort(kept)
	return kept[(len(kept)-1)/2]
}
