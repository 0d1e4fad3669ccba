package cluster

import (
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// Limits bounds what clients can add to the registry, and decides what they are answered before a change is committed.
// Except for RegisterWindow, 0 means no limit. Each replica checks its own clients against the state that it has applied.
// So several replicas can exceed a limit together, by what they add at the same moment.
type Limits struct {
	RegisterWindow int // unapplied changes of one session that may be answered OK; 0 waits for each commit
	// Overlay says that without a majority this replica stays ready and accepts nsqds. Its reads of the level local then
	// include changes that are not committed.
	Overlay bool

	Topics           int
	ChannelsPerTopic int
	Registrations    int // topics and channels that one nsqd has registered

	Counters *counters.Set // counts what was refused; nil for none
}

// check returns an error if a change would exceed a limit. registrations is how many its nsqd has already; it is 0 for a
// change over HTTP.
func (l Limits) check(s *fsm.State, c fsm.Change, registrations int) error {
	if c.Kind != fsm.KindRegister && c.Kind != fsm.KindCreateTopic && c.Kind != fsm.KindCreateChannel {
		return nil
	}
	exists, has, channels := s.Size(c.Topic, c.Channel)
	switch {
	case l.Topics > 0 && !exists && s.Counts().Topics >= l.Topics:
		return l.refuse(c, "max-topics", "there are %d topics already, and -max-topics allows no more", l.Topics)
	case l.ChannelsPerTopic > 0 && c.Channel != "" && !has && channels >= l.ChannelsPerTopic:
		return l.refuse(c, "max-channels-per-topic", "topic %s has %d channels already, and -max-channels-per-topic allows no more", c.Topic, channels)
	case l.Registrations > 0 && registrations >= l.Registrations:
		return l.refuse(c, "max-registrations-per-nsqd", "this nsqd has %d registrations already, and -max-registrations-per-nsqd allows no more", registrations)
	}
	return nil
}

// refuse counts a refused change under the limit's flag, and returns the error with the reason.
func (l Limits) refuse(c fsm.Change, flag, reason string, args ...any) error {
	listener := "http"
	if c.Kind == fsm.KindRegister {
		listener = "tcp"
	}
	l.Counters.Add(counters.Limits, listener, flag)
	return api.Refuse(api.ErrLimit, reason, args...)
}

// limitFlag names a limit by its flag.
type limitFlag string

const (
	withinLimits        limitFlag = ""
	maxTopics           limitFlag = "max-topics"
	maxChannelsPerTopic limitFlag = "max-channels-per-topic"
	maxRegistrations    limitFlag = "max-registrations-per-nsqd"
)

func exceeds(count, limit int) bool { return limit > 0 && count > limit }

// limiter holds the state with which a replica enforces Limits.
//
// The registry cannot enforce them: they are flags of each replica, so applying an entry must not
// depend on them. A name is therefore reserved before its change is queued, first in this replica's
// ledger and then, if the name is new, in the leader's, which sees the new names of all replicas.
type limiter struct {
	ledger limitLedger
}

// position is the dispatcher's ledgerSource. It reads the journal first, because the registry
// publishes a state before the journal learns that its changes are applied.
func (d *dispatcher) position() (applied uint64, state *fsm.State) {
	applied = d.journal.Applied.Load()
	return applied, d.registry.State()
}
