package findings

import (
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

const (
	// flapWindow is how long a finding may disappear and still count as the same one when it returns.
	// Findings flap because measurements tend to hover around their thresholds.
	flapWindow = 10 * time.Second
	// logInterval is the time between two log messages about the same finding.
	logInterval = time.Minute
)

// Tracker records when each finding first appeared and when it was last logged. The zero value is
// ready to use, and it is safe for concurrent use.
type Tracker struct {
	mu      sync.Mutex
	entries map[string]*trackedFinding
}

type trackedFinding struct {
	finding  api.Finding
	lastSeen time.Time
	// lastLogged is when the Due method last returned the finding, or zero if it never has.
	lastLogged time.Time
}

// trackingKey returns a key that identifies a finding over time, even if its text changes.
func trackingKey(f api.Finding) string {
	parts := append([]string{f.Kind}, f.Where...)
	if f.Severity == api.Note { // A note must not displace a warning of the same kind.
		parts = append(parts, string(api.Note))
	}
	if f.Kind == diag.TopicDeleted { // Each deleted topic has its own finding.
		parts = append(parts, f.Topics...)
	}
	return strings.Join(parts, "\n")
}

// Date records the current findings and fills in their Since fields. A Since field that is already
// set is kept, unless it is within flapWindow of the Since that was recorded for the finding
// earlier. The earlier value is then reused, so that rounding does not make Since jitter.
func (t *Tracker) Date(now time.Time, found []api.Finding) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries == nil {
		t.entries = make(map[string]*trackedFinding)
	}
	for i := range found {
		f := &found[i]
		key := trackingKey(*f)
		e := t.entries[key]
		if e == nil {
			e = &trackedFinding{}
			t.entries[key] = e
			if f.Since.IsZero() {
				f.Since = now
			}
		}
		if f.Since.IsZero() || f.Since.Sub(e.finding.Since).Abs() < flapWindow {
			f.Since = e.finding.Since
		}
		e.finding = *f
		e.lastSeen = now
	}
}

// Due returns the active findings that should be logged now, and the previously logged findings that
// have been resolved. Notes, and findings for which shouldLog returns false, are never due.
func (t *Tracker) Due(now time.Time, shouldLog func(api.Finding) bool) (due, resolved []api.Finding) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, e := range t.entries {
		switch {
		case now.Sub(e.lastSeen) >= flapWindow:
			delete(t.entries, key)
			if !e.lastLogged.IsZero() {
				resolved = append(resolved, e.finding)
			}
		case e.finding.Severity != api.Note && now.Sub(e.lastLogged) >= logInterval && shouldLog(e.finding):
			e.lastLogged = now
			due = append(due, e.finding)
		}
	}
	return due, resolved
}

// Current returns the tracked findings in no particular order. A finding stays tracked until the
// Due method sees that it is resolved.
func (t *Tracker) Current() (found []api.Finding) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.entries {
		found = append(found, e.finding)
	}
	return found
}
