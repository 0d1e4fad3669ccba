package journal

import (
	"maps"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// CloseAge is the default of LateClose.After.
const CloseAge = time.Second

// LateClose decides when a CloseSession has been queued for so long that it must be sent as a
// Detach instead. During the delay, the cluster may have declared this replica lost and orphaned
// its sessions. Those sessions must stay listed until their nsqds reconnect, and a CloseSession
// would unlist them immediately.
//
// A CloseSession without an owner is never late. It ends no connection, and serves only to unlist an
// nsqd, which a Detach would list again.
type LateClose struct {
	// After is how long a CloseSession may wait in the journal before it becomes a Detach.
	After time.Duration
	// Paused reports whether the process was paused at any point since the given time.
	Paused func(since time.Time) bool
}

// late reports whether a CloseSession that was queued at the given time must be sent as a Detach.
func (l LateClose) late(at time.Time) bool { return time.Since(at) > l.After || l.Paused(at) }

// sessionEnds records when session ends were queued. It is guarded by Journal.mu.
type sessionEnds struct {
	// closes holds the queued CloseSession changes, sorted by change number.
	closes []queuedClose
	// detaches maps the number of each queued Detach to the time when it was queued.
	detaches map[uint64]time.Time
}

type queuedClose struct {
	number uint64
	at     time.Time
}

// queued records the current time if the change ends a session.
func (e *sessionEnds) queued(number uint64, kind fsm.Kind) {
	switch kind {
	case fsm.KindCloseSession:
		e.closes = append(e.closes, queuedClose{number, time.Now()})
	case fsm.KindDetach:
		e.detaches[number] = time.Now()
	}
}

// applied forgets the changes up to and including the given number.
func (e *sessionEnds) applied(last uint64) {
	if len(e.detaches) > 0 {
		maps.DeleteFunc(e.detaches, func(number uint64, _ time.Time) bool { return number <= last })
	}
	for len(e.closes) > 0 && e.closes[0].number <= last {
		e.closes = e.closes[1:]
	}
}

// FormatAt is the cluster's log entry format, as last confirmed at a given time. The format may
// have been upgraded since.
type FormatAt struct {
	Format uint64
	At     time.Time
}

// outdated reports whether queue[n] is a Detach that must be held back until the log format is
// confirmed again. That is the case if the known format does not support Detach, and the format was
// last confirmed before the Detach was queued. The cluster may have upgraded the format in the
// meantime.
func (j *Journal) outdated(n int, known FormatAt) bool {
	if known.Format >= fsm.KindDetach.Format() || fsm.Kind(j.queue[n].change[0]) != fsm.KindDetach {
		return false
	}
	return known.At.Before(j.ends.detaches[j.first+uint64(n)])
}

// detachLate converts each late CloseSession to a Detach. If the change was already sent as a
// CloseSession, whichever version the registry applies first wins.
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
