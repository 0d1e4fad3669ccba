package logging

import (
	"cmp"
	"maps"
	"sync"
	"time"
)

// maxKeys is the number of distinct keys that a Repeats tracks. All further keys share one limit.
const maxKeys = 64

// Repeats rate-limits log lines by key. It lets the first line with a key through, and after that
// at most one per interval. The zero value is ready to use. A Repeats is safe for concurrent
// use.
type Repeats struct {
	// Every is the interval. Zero means RepeatEvery.
	Every time.Duration

	mu   sync.Mutex
	last map[string]repeatedLine
}

type repeatedLine struct {
	passed time.Time
	// skipped counts the lines that were suppressed since the last one was logged.
	skipped int
}

// Pass reports whether a line with this key should be logged now. It also returns the number of
// lines that were suppressed since the last one was logged.
func (r *Repeats) Pass(now time.Time, key string) (skipped int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	every := cmp.Or(r.Every, RepeatEvery)
	if _, known := r.last[key]; !known && len(r.last) >= maxKeys {
		maps.DeleteFunc(r.last, func(_ string, line repeatedLine) bool { return now.Sub(line.passed) >= every })
		if len(r.last) >= maxKeys {
			// All further keys share the empty key.
			key = ""
		}
	}
	line := r.last[key]
	if !line.passed.IsZero() && now.Sub(line.passed) < every {
		line.skipped++
		r.last[key] = line
		return 0, false
	}
	if r.last == nil {
		r.last = make(map[string]repeatedLine)
	}
	r.last[key] = repeatedLine{passed: now}
	return line.skipped, true
}

// RepeatEvery is the interval at which an ongoing problem with a replica is logged again.
const RepeatEvery = time.Minute
