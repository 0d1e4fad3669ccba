package fsm

import (
	"cmp"
	"slices"
)

// identity holds the immutable fields of a session. Identities sort in the order of listings: by
// producer, and then oldest first.
type identity struct {
	key SessionKey
	// serial is unique in the registry, and increases with each new session.
	serial   uint64
	producer ProducerKey
	info     ProducerInfo
	// infoJSON is the session's ProducerInfo, encoded as JSON.
	infoJSON []byte
	// cohort and slot determine which bit represents the session in a holder.
	cohort *cohort
	slot   int
}

func (s *identity) bit() sessionMask { return 1 << s.slot }

func (s *identity) compare(o *identity) int {
	return cmp.Or(s.producer.compare(o.producer), cmp.Compare(s.serial, o.serial))
}

// session is an immutable version of one nsqd connection.
type session struct {
	*identity
	// active is set if the nsqd has sent a command or PING recently.
	active bool
	// settled is set if the nsqd has finished registering its topics and channels.
	settled bool
	// orphan is set if the session's replica was lost or restarted, or if the session is detached.
	orphan bool
	// detached is set if the connection has ended, possibly because of a replica failure. A
	// detached session is an orphan that can never become live again.
	detached bool
	// orphanedIndex is the index of the entry that orphaned the session. The field is 0 for a live
	// session, and always 0 in entry format 0.
	orphanedIndex uint64
	// unreachableSince is 0 while the nsqd's machine responds. The fingerprint does not cover it; see unreachable.go.
	unreachableSince int64
}

// producer is an immutable version of one nsqd and its sessions.
type producer struct {
	key ProducerKey
	// sessions is sorted oldest first, and is never empty.
	sessions []*session
}

// activeIn reports whether the holders include an active session of the producer.
func (p *producer) activeIn(holders []holder) bool {
	for _, s := range p.sessions {
		for _, h := range holders {
			if s.active && h.cohort == s.cohort && h.sessions&s.bit() != 0 {
				return true
			}
		}
	}
	return false
}

// cohorts returns the cohorts of the producer's sessions.
func (p *producer) cohorts() []*cohort {
	var cohorts []*cohort
	for i, s := range p.sessions {
		if (i == 0 || s.cohort != p.sessions[i-1].cohort) && !slices.Contains(cohorts, s.cohort) {
			cohorts = append(cohorts, s.cohort)
		}
	}
	return cohorts
}

// withSession returns a copy of p that contains s. Any session with the same serial is replaced.
func (p *producer) withSession(s *session) *producer {
	sessions := slices.Clone(p.sessions)
	for i := range sessions {
		if sessions[i].serial == s.serial {
			sessions[i] = s
			return &producer{key: p.key, sessions: sessions}
		}
	}
	return &producer{key: p.key, sessions: append(sessions, s)} // A new session has the highest serial.
}

// withoutSession returns a copy of p that lacks the given session, or nil if no session would
// remain.
func (p *producer) withoutSession(serial uint64) *producer {
	if len(p.sessions) == 1 {
		return nil
	}
	sessions := slices.DeleteFunc(slices.Clone(p.sessions), func(s *session) bool {
		return s.serial == serial
	})
	return &producer{key: p.key, sessions: sessions}
}

// primary returns the session whose info appears in listings. The choice prefers active sessions to
// inactive ones, then live sessions to orphans, then newer sessions to older ones.
func (p *producer) primary() *session {
	var best *session
	for _, s := range p.sessions {
		if best == nil || !s.less(best) {
			best = s
		}
	}
	return best
}

// less reports whether listings prefer o to s.
func (s *session) less(o *session) bool {
	if s.active != o.active {
		return o.active
	}
	return s.orphan && !o.orphan
}

// active reports whether any session of the producer is active.
func (p *producer) active() bool {
	return slices.ContainsFunc(p.sessions, func(s *session) bool { return s.active })
}

// live reports whether any session of the producer is live, that is, not an orphan.
func (p *producer) live() bool {
	return slices.ContainsFunc(p.sessions, func(s *session) bool { return !s.orphan })
}

// superseded reports whether the producer has a session that is live, active and fully registered.
// Such a session makes the producer's orphaned sessions redundant.
func (p *producer) superseded() bool {
	return slices.ContainsFunc(p.sessions, func(s *session) bool {
		return !s.orphan && s.settled && s.active
	})
}
