package local

import (
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// Overrun reports whether clients have more changes pending than reads can take into account, or than
// their shares of the journal allow. The sessions should then hold.
func (ss *Sessions) Overrun() bool {
	return ss.journal.FromClients() > journal.MaxScan || (ss.overdrawn.Load() && !ss.Holding())
}

// pendingChange is an unapplied change of a session.
type pendingChange struct {
	session *Session
	change  journal.Queued
}

// Pending describes the unapplied changes of the sessions that affect one topic, or all topics.
type Pending struct {
	// LastRemoval is the number of the last change that may unlist an nsqd or a name, or 0.
	LastRemoval uint64

	replica     string
	incarnation uint64
	additions   []pendingChange
}

// Pending returns the unapplied changes that affect a topic. An empty topic stands for all topics.
// A state that the caller reads afterwards includes every acknowledged change that the result lacks.
func (ss *Sessions) Pending(topic string) Pending {
	p := Pending{replica: ss.journal.ID(), incarnation: ss.journal.Incarnation()}
	for q := range ss.journal.Queued(topic, journal.MaxScan) {
		s, ok := q.Owner.(*Session)
		if !ok {
			continue
		}
		switch q.Kind {
		case fsm.KindOpenSession, fsm.KindRegister:
			p.additions = append(p.additions, pendingChange{s, q})
		case fsm.KindUnregister, fsm.KindCloseSession, fsm.KindSetActive:
			p.LastRemoval = q.Number
		}
	}
	return p
}

// Additions returns the pending registrations. Of one that its nsqd has taken back, only the durable
// names remain.
func (p Pending) Additions() []fsm.Uncommitted {
	found := make([]fsm.Uncommitted, 0, len(p.additions))
	for _, pending := range p.additions {
		n, s := nameIn(pending.change), pending.session
		s.mu.Lock()
		key := fsm.SessionKey{Replica: p.replica, Incarnation: p.incarnation, Number: s.number}
		listed := !s.closed || s.detached // The registry keeps a detached session as an orphan.
		holds := func(n name) bool { return listed && (n.topic == "" || s.names.contains(n)) }
		if !holds(n) {
			kept := n.durablePart()
			found = append(found, fsm.Uncommitted{Topic: kept.topic, Channel: kept.channel})
			n.channel = ""
		}
		if holds(n) {
			found = append(found, fsm.Uncommitted{Session: key, Info: &s.info, Topic: n.topic, Channel: n.channel})
		}
		s.mu.Unlock()
	}
	return found
}
