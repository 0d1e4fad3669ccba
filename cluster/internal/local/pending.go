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

// lastRemoval returns the number of the last unapplied change that may unlist an nsqd or a name of a topic, or 0.
// An empty topic stands for all topics.
func (ss *Sessions) lastRemoval(topic string) (number uint64) {
	for q := range ss.journal.Queued(topic, journal.MaxScan) {
		removes := q.Kind == fsm.KindUnregister || q.Kind == fsm.KindCloseSession || q.Kind == fsm.KindSetActive
		if _, ok := q.Owner.(*Session); ok && removes {
			number = q.Number
		}
	}
	return number
}

// pendingAdditions returns the unapplied changes that add an nsqd or a name to a topic. An empty topic stands for
// all topics. A state that the caller reads afterwards includes every acknowledged addition that the result lacks.
func (ss *Sessions) pendingAdditions(topic string) []journal.Queued {
	// Allocate while the journal is unlocked, or every nsqd would wait while this goroutine assists the collector.
	queued, count := ss.journal.Queued(topic, journal.MaxScan), 0
	for range queued {
		count++
	}
	all := make([]journal.Queued, 0, count+count/8)
	for q := range queued {
		if _, ok := q.Owner.(*Session); ok && (q.Kind == fsm.KindOpenSession || q.Kind == fsm.KindRegister) {
			all = append(all, q)
		}
	}
	return all
}

// withAdditions returns a state that also lists the additions. Of one that its nsqd has taken back, only the
// durable names remain.
//
// A mass registration has thousands pending, which repeat each other and what other replicas have committed. Those
// are skipped without waiting for their sessions' locks.
func (ss *Sessions) withAdditions(state *fsm.State, all []journal.Queued) *fsm.State {
	key := fsm.SessionKey{Replica: ss.journal.ID(), Incarnation: ss.journal.Incarnation()}
	lacking := make([]fsm.Uncommitted, 0, len(all)/2)
	listedNames, listedUnder := make(map[name]bool), make(map[*Session]string, len(all)/2)
	for _, pending := range all {
		n, s := nameIn(pending), pending.Owner.(*Session)
		if listedNames[n] && n.topic != "" && listedUnder[s] == n.topic {
			continue
		}
		listsAll := !state.Lacks(fsm.Uncommitted{Info: &s.info, Topic: n.topic, Channel: n.channel})
		if !listsAll {
			lacking, listsAll = s.appendUncommitted(lacking, key, n)
		}
		if listsAll {
			listedNames[n], listedUnder[s] = true, n.topic
		}
	}
	return state.With(lacking)
}

// appendUncommitted appends what remains of a pending addition, and reports whether that is all of it. key
// names this incarnation.
func (s *Session) appendUncommitted(to []fsm.Uncommitted, key fsm.SessionKey, n name) ([]fsm.Uncommitted, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key.Number = s.number
	listed := !s.closed || s.detached // The registry keeps a detached session as an orphan.
	holds := func(n name) bool { return listed && (n.topic == "" || s.names.contains(n)) }
	whole := holds(n)
	if !whole {
		kept := n.durablePart()
		to = append(to, fsm.Uncommitted{Topic: kept.topic, Channel: kept.channel})
		n.channel = ""
	}
	if whole || holds(n) {
		registration := fsm.Uncommitted{Session: key, Topic: n.topic, Channel: n.channel}
		if s.active { // Of an inactive nsqd, only the names are listed.
			registration.Info = &s.info
		}
		to = append(to, registration)
	}
	return to, whole
}
