package journal

import (
	"maps"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// CloseAge is the default of LateClose.After.
const CloseAge = time.Second

// LateClose decides when a queued CloseSession is sent as Detach instead. The cluster may then have
// counted this replica as lost, and made orphans of its sessions, which must stay until their nsqds
// are back.
type LateClose struct {
	After  time.Duration              // longest time in the journal
	Paused func(since time.Time) bool // reports whether this process was paused since then
}

// late reports whether a CloseSession that was queued at a time is late.
func (l LateClose) late(at time.Time) bool { return time.Since(at) > l.After || l.Paused(at) }

// sessionEnds holds the times at which the ends of sessions were queued. The lock of the journal guards it.
type sessionEnds struct {
	closes   []queuedClose        // each CloseSession, by number
	detaches map[uint64]time.Time // time of each Detach, by number
}

// queuedClose is a CloseSession in the journal.
type queuedClose struct {
	number uint64
	at     time.Time
}

// queued records a change that was queued, if it ends a session.
func (e *sessionEnds) queued(number uint64, kind fsm.Kind) {
	switch kind {
	case fsm.KindCloseSession:
		e.closes = append(e.closes, queuedClose{number, time.Now()})
	case fsm.KindDetach:
		e.detaches[number] = time.Now()
	}
}

// applied removes the numbers up to last.
func (e *sessionEnds) applied(last uint64) {
	if len(e.detaches) > 0 {
		maps.DeleteFunc(e.detaches, func(number uint64, _ time.Time) bool { return number <= last })
	}
	for len(e.closes) > 0 && e.closes[0].number <= last {
		e.closes = e.closes[1:]
	}
}

// FormatAt is the format of log entries that was in force at a time. It may have been raised since.
type FormatAt struct {
	Format uint64
	At     time.Time
}

// outdated reports whether queue[n] is a Detach, and known is too old to tell whether the log takes it.
func (j *Journal) outdated(n int, known FormatAt) bool {
	if known.Format >= fsm.KindDetach.Format() || fsm.Kind(j.queue[n].change[0]) != fsm.KindDetach {
		return false
	}
	return known.At.Before(j.ends.detaches[j.first+uint64(n)])
}

// detachLate turns each late CloseSession into a Detach. If it was sent as CloseSession before, the
// registry takes what it applies first.
func (j *Journal) detachLate() {
	n := 0
	for ; n < len(j.ends.closes); n++ {
		c := j.ends.closes[n]
		if !j.LateClose.late(c.at) {
			break
		}
		j.queue[c.number-j.first].change[0] = byte(fsm.KindDetach)
		j.ends.queued(c.number, fsm.KindDetach)
	}
	j.ends.closes = j.ends.closes[n:]
}
