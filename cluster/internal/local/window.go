package local

import (
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
)

// firstWindow is the window of an nsqd that has just connected. A starting nsqd creates topics without their
// channels until it has registered everything, so it should not wait for the disk. A larger window of the longest
// names would not fit into the session's share of the journal.
const firstWindow = journal.MaxUnapplied / 2

// window returns how many of the session's changes may be acknowledged before they are applied. The caller must
// hold s.mu.
func (s *Session) window() int {
	cfg := &s.sessions.cfg
	if cfg.WidenFirstWindow && !s.settled {
		return firstWindow
	}
	return cfg.RegisterWindow
}

// unhindered reports whether commands must be acknowledged without waiting for any commit.
func (ss *Sessions) unhindered() bool { return ss.Holding() || ss.journal.Overdue() }

// awaitWindow blocks until the change with this number may be acknowledged. The session's
// unapplied changes must then fit into its window, and the replica's into journal.MaxUnapplied. The
// result is false if the commit timeout, measured from began, expires first.
//
// The limits give way when commits stall, unless the operator has asked with a
// RegisterWindow of 0 that every command wait for its commit.
func (s *Session) awaitWindow(number uint64, began time.Time) bool {
	ss, j := s.sessions, s.sessions.journal
	room, below := j.Ackable(number), s.overWindow()
	if (room == nil && below == nil) || ss.unhindered() {
		return true
	}
	j.Hurry(number)
	yields := ss.cfg.RegisterWindow > 0
	nextCheck := func() time.Duration {
		left := ss.cfg.CommitTimeout - time.Since(began)
		if yields {
			return min(left, patience)
		}
		return left
	}
	applied, t := j.Applied.Load(), time.NewTimer(nextCheck())
	defer t.Stop()
	for room != nil || below != nil {
		select {
		case <-room:
			room = nil
		case <-below:
			below = s.overWindow()
		case <-t.C:
			if !yields {
				return false
			}
			if j.Applied.Load() == applied || nextCheck() <= 0 {
				j.GiveUp(number)
				return true
			}
			applied = j.Applied.Load()
			t.Reset(nextCheck())
		}
	}
	return true
}

// overWindow returns nil if the session's unapplied changes fit into its window. Otherwise it
// returns a channel that is closed when the caller should check again.
func (s *Session) overWindow() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unapplied <= s.window() {
		return nil
	}
	if s.windowOpened == nil {
		s.windowOpened = make(chan struct{})
	}
	return s.windowOpened
}
