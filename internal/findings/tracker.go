package findings

import (
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

const (
	// gap is how long a finding may be away and still be the same one, because figures vary around their limits.
	gap = 10 * time.Second
	// repeat is the time between two lines in the log about the same finding.
	repeat = time.Minute
)

// Tracker remembers since when each finding lasts. The zero value is ready. Its methods may be called from any goroutine.
type Tracker struct {
	mu    sync.Mutex
	pages map[string]*entry // by kind and replicas, or kind and topic
}

type entry struct {
	finding api.Finding
	seen    time.Time // last time that it was found
	logged  time.Time // last time that Due has returned it; zero for never
}

// Date notes the findings of now, and sets since when each lasts. What a finding tells of that
// counts, unless it varies by less than gap.
func (d *Tracker) Date(now time.Time, found []api.Finding) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pages == nil {
		d.pages = make(map[string]*entry)
	}
	for i := range found {
		f := &found[i]
		about := append([]string{f.Kind}, f.Where...)
		if f.Severity == api.Note { // A note must not displace a warning of the same kind.
			about = append(about, string(api.Note))
		}
		if f.Kind == TopicDeleted { // each topic has its own
			about = append(about, f.Topics...)
		}
		key := strings.Join(about, "\n")
		known := d.pages[key]
		if known == nil {
			known = &entry{}
			d.pages[key] = known
			if f.Since.IsZero() {
				f.Since = now
			}
		}
		if f.Since.IsZero() || f.Since.Sub(known.finding.Since).Abs() < gap {
			f.Since = known.finding.Since
		}
		known.finding, known.seen = *f, now
	}
}

// Due returns the findings that the log should name now, and those that are over and that it has
// named. concerns reports whether a finding concerns the log.
func (d *Tracker) Due(now time.Time, concerns func(api.Finding) bool) (due, over []api.Finding) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, e := range d.pages {
		switch {
		case now.Sub(e.seen) >= gap:
			delete(d.pages, key)
			if !e.logged.IsZero() {
				over = append(over, e.finding)
			}
		case e.finding.Severity != api.Note && now.Sub(e.logged) >= repeat && concerns(e.finding):
			e.logged = now
			due = append(due, e.finding)
		}
	}
	return due, over
}

// Current returns the findings that last.
func (d *Tracker) Current() (found []api.Finding) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range d.pages {
		found = append(found, e.finding)
	}
	return found
}
