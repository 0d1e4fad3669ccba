package peers

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// statsMaxAge is for how long Stats count as those of now. It is longer than two replicas take in
// turn to look at the cluster, which is why they may be that old when one tells the other.
const statsMaxAge = 3500 * time.Millisecond

// heard remembers what other replicas have said of themselves, and of those that do not answer this
// one. So a cut link hides nothing. The zero value is ready. Its methods may be called from any
// goroutine.
type statsCache struct {
	mu       sync.Mutex
	directly map[string]cachedStats // by id
	through  map[string]cachedStats // by id; from other replicas
}

type cachedStats struct {
	Stats
	at time.Time // when that replica said it
}

// note records the answer of a replica that was asked about others, and returns it with what is known besides.
func (h *statsCache) note(id string, s Stats, asked []string) Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.directly == nil {
		h.directly, h.through = make(map[string]cachedStats), make(map[string]cachedStats)
	}
	now := time.Now()
	for _, other := range asked {
		said, told := s.About[other]
		if at := now.Add(-time.Duration(said.AgeMS) * time.Millisecond); told && at.After(h.through[other].at) {
			h.through[other] = cachedStats{said, at}
		}
	}
	s.About = nil
	if s.Report.DataPath == "" { // it does not trust this replica any more
		s.Report.DataPath = h.directly[id].Report.DataPath
	}
	h.directly[id] = cachedStats{s, now}
	return s
}

// retain forgets all replicas except those with the given ids.
func (h *statsCache) retain(ids []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	unlisted := func(id string, _ cachedStats) bool { return !slices.Contains(ids, id) }
	maps.DeleteFunc(h.directly, unlisted)
	maps.DeleteFunc(h.through, unlisted)
}

// about returns what the replicas with these ids have told this one lately.
func (h *statsCache) about(ids []string) map[string]Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := make(map[string]Stats)
	for _, id := range ids {
		if s, known := h.directly[id]; known && time.Since(s.at) < statsMaxAge {
			s.AgeMS = time.Since(s.at).Milliseconds()
			all[id] = s.Stats
		}
	}
	return all
}

// last returns the last Stats that a replica has told this one, zero for none.
func (h *statsCache) last(id string) Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.directly[id].Stats
}

// lately returns what a replica has told this one or others lately, with its clock as it is now; zero for nothing.
func (h *statsCache) recent(id string) Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.directly[id]
	if other := h.through[id]; other.at.After(s.at) {
		s = other
	}
	age := time.Since(s.at)
	if age >= statsMaxAge {
		return Stats{}
	}
	if s.Report.ClockMS > 0 {
		s.Report.ClockMS += age.Milliseconds()
	}
	return s.Stats
}

// heardByOthersSince reports whether others have heard a replica after a time, and not long ago.
func (h *statsCache) heardByOthersSince(id string, since time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := h.through[id].at
	return at.After(since) && time.Since(at) < 2*statsMaxAge
}
