package repair

import (
	"errors"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

const (
	// holdTime is the longest that a topic stays unlisted.
	holdTime = time.Minute
	// quorumPatience is how long it stays unlisted while the registry cannot be read. It covers an election.
	quorumPatience = 3 * time.Second
	// distrustTime is how long no topic of an nsqd is held after a request to that nsqd has failed.
	distrustTime = time.Minute
)

// hold is the REGISTER of a topic without a channel, which the nsqd has been told is done, but which the registry does
// not have yet. The first consumer to find the topic would take its whole backlog.
//
// A hold ends when the nsqd registers a channel of the topic, which after a successful fetch is at once. It also ends
// when its job is done, blocked or has failed. session.mu guards its fields.
type hold struct {
	began, until time.Time
	// isTaken is set once some goroutine has undertaken to end the hold, and ended is closed when it has.
	isTaken bool
	ended   chan struct{}
	// precedesPing is set if the session's first PING waits for the hold.
	precedesPing bool
}

func newHold(now time.Time) *hold {
	return &hold{began: now, until: now.Add(holdTime), ended: make(chan struct{})}
}

// take marks h as taken and returns it. It returns nil if h is nil or taken already.
func (h *hold) take() *hold {
	if h == nil || h.isTaken {
		return nil
	}
	h.isTaken = true
	return h
}

// mayHold reports whether a repair can be expected to follow soon.
func (s *session) mayHold() bool {
	s.mu.Lock()
	hasFailed := s.hasFailed()
	s.mu.Unlock()
	return !hasFailed && !s.repairer.cfg.Registry.CannotCommit()
}

// hasFailed reports whether a request to the nsqd has failed lately, and none has succeeded since. The caller must hold
// s.mu.
func (s *session) hasFailed() bool {
	return !s.failedAt.IsZero() && time.Since(s.failedAt) < distrustTime
}

// noteFailure ends all holds, and prevents new ones for a while. The caller must hold s.mu.
func (s *session) noteFailure() {
	if !s.hasFailed() {
		for topic := range s.holds {
			s.limitHold(topic, 0)
		}
	}
	s.failedAt = time.Now()
}

// limitHold makes the hold of a topic, if there is one, last no longer than limit in all. The caller must hold s.mu.
func (s *session) limitHold(topic string, limit time.Duration) {
	if h := s.holds[topic]; h != nil && h.until.Sub(h.began) > limit {
		h.until = h.began.Add(limit)
		await.Wake(s.repairer.wake)
	}
}

// takeHold returns the hold of a topic, which the caller must then end. It returns nil if there is none, or if another
// goroutine is ending it.
func (s *session) takeHold(topic string) *hold {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holds[topic].take()
}

// takeOverdueHold is like takeHold, but leaves a hold that is not over. The topic may have been deleted and created
// again since its hold was found to be overdue.
func (s *session) takeOverdueHold(topic string) *hold {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.holds[topic]; h != nil && !h.until.After(time.Now()) {
		return h.take()
	}
	return nil
}

// endHold ends a hold that the caller has taken. It does nothing if h is nil.
func (s *session) endHold(topic string, h *hold) {
	if h == nil {
		return
	}
	s.mu.Lock()
	delete(s.holds, topic)
	if h.precedesPing {
		s.holdsBeforePing--
	}
	isPingDue := h.precedesPing && s.holdsBeforePing == 0
	s.mu.Unlock()
	if close(h.ended); isPingDue {
		s.Session.Ping()
	}
}

// awaitHold waits until another goroutine has passed a topic on, so that the next command follows that REGISTER.
func (s *session) awaitHold(topic string) {
	s.mu.Lock()
	h := s.holds[topic]
	s.mu.Unlock()
	if h != nil {
		<-h.ended
	}
}

// passOnHolds registers the topics whose holds are over.
func (s *session) passOnHolds(topics []string) {
	for _, topic := range topics {
		if h := s.takeOverdueHold(topic); h != nil {
			s.registerHeld(topic)
			s.endHold(topic, h)
		}
	}
}

// registerHeld can no longer tell the nsqd of a failure, so it makes the nsqd register everything again.
func (s *session) registerHeld(topic string) {
	if _, err := s.Session.Register(topic, ""); err != nil && !errors.Is(err, api.ErrLimit) {
		s.Evict()
	}
}

// holdPing makes the first PING wait for the current holds, and reports whether it is still waiting. That PING tells
// the registry that it has all the nsqd's topics, so it would take an old one that is still held for new. A further
// PING ends those holds, so that the nsqd does not seem silent.
func (s *session) holdPing(isFirst bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for topic, h := range s.holds {
		if isFirst {
			h.precedesPing = true
			s.holdsBeforePing++
		} else if h.precedesPing {
			s.limitHold(topic, 0)
		}
	}
	return s.holdsBeforePing > 0
}
