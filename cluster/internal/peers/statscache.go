package peers

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// statsMaxAge is how long cached Stats count as current. This limit is longer than two status
// polls, because Stats can be that old by the time another replica has relayed them.
const statsMaxAge = 3500 * time.Millisecond

// statsCache holds the latest Stats of other replicas, received directly or relayed by a third
// replica. Relaying keeps a replica visible when only its link to this one is down. The zero value
// is ready for use. A statsCache is safe for concurrent use.
type statsCache struct {
	mu sync.Mutex
	// The directly map holds, by ID, the Stats that each replica sent itself.
	directly map[string]cachedStats
	// The through map holds, by ID, the Stats that other replicas relayed.
	through map[string]cachedStats
}

type cachedStats struct {
	Stats
	// The at field is the time when the replica produced the Stats.
	at time.Time
}

// The note method caches a replica's response. The response may relay the Stats of other replicas,
// which are cached only if their IDs are in the asked argument. The result is the response without
// the relayed Stats.
func (h *statsCache) note(id string, s Stats, asked []string) Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.directly == nil {
		h.directly = make(map[string]cachedStats)
		h.through = make(map[string]cachedStats)
	}
	now := time.Now()
	for _, other := range asked {
		said, told := s.About[other]
		if at := now.Add(-time.Duration(said.AgeMS) * time.Millisecond); told && at.After(h.through[other].at) {
			h.through[other] = cachedStats{said, at}
		}
	}
	s.About = nil
	// A replica that has stopped trusting this one omits its report. Keep the data path from its
	// last report.
	if s.Report.DataPath == "" {
		s.Report.DataPath = h.directly[id].Report.DataPath
	}
	h.directly[id] = cachedStats{s, now}
	return s
}

// retain forgets all replicas except those with the given IDs.
func (h *statsCache) retain(ids []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	unlisted := func(id string, _ cachedStats) bool { return !slices.Contains(ids, id) }
	maps.DeleteFunc(h.directly, unlisted)
	maps.DeleteFunc(h.through, unlisted)
}

// The about method returns the current Stats that the given replicas have sent directly.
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

// last returns the most recent Stats that a replica sent directly, or the zero value.
func (h *statsCache) last(id string) Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.directly[id].Stats
}

// recent returns a replica's current Stats, direct or relayed. The clock reading in the result is
// advanced by the age of the Stats. If there are no current Stats, the result is the zero value.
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

// heardByOthersSince reports whether another replica has heard from the given replica after the
// given time. Outdated reports do not count.
func (h *statsCache) heardByOthersSince(id string, since time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := h.through[id].at
	return at.After(since) && time.Since(at) < 2*statsMaxAge
}
