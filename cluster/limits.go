package cluster

import (
	"context"
	"strings"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// Limits bounds what clients can add to the registry, and decides what they are answered before a change is committed.
// Except for RegisterWindow, 0 means no limit.
type Limits struct {
	RegisterWindow int // unapplied changes of one session that may be answered OK; 0 waits for each commit
	// Overlay says that without a majority this replica stays ready and accepts nsqds. Its reads of
	// the level local then include changes that are not committed.
	Overlay bool

	Topics           int
	ChannelsPerTopic int
	Registrations    int // topics and channels that one nsqd has registered

	Counters *counters.Set // counts what was refused; nil for none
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
	leader grantClient
}

// admit checks a change against the limits. registrations is how many the change's nsqd would have
// afterwards, or 0 if it adds none. admit may block for a round trip to the leader. Unless it
// returns an error, the caller must call queued with the change's number in the journal, or with 0
// if the change was not queued.
func (r *Replica) admit(c fsm.Change, registrations int) (queued func(uint64), err error) {
	limits := r.cfg.Limits
	if exceeds(registrations, limits.Registrations) {
		return nil, limits.reject(c, maxRegistrations)
	}
	creates := c.Kind == fsm.KindRegister || c.Kind == fsm.KindCreateTopic || c.Kind == fsm.KindCreateChannel
	if !creates || limits.Topics+limits.ChannelsPerTopic == 0 {
		return func(uint64) {}, nil
	}

	// Copy the names so that the ledger does not keep a large request in memory.
	name := registryName{Topic: strings.Clone(c.Topic), Channel: strings.Clone(c.Channel)}
	l := &r.dispatcher.limiter
	reserved, isNew, exceeded := l.ledger.reserve(r.dispatcher.position, limits, name)
	if exceeded != withinLimits {
		return nil, limits.reject(c, exceeded)
	}
	if term := r.view.Term(); isNew && term.HasLeader() && !term.Own {
		timeout := grantTimeout
		if c.Kind == fsm.KindRegister {
			timeout = registerGrantTimeout
		}
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		if exceeded := l.leader.ask(ctx, r.view, limits, name); exceeded != withinLimits {
			l.ledger.finish(reserved, 0)
			return nil, limits.reject(c, exceeded)
		}
	}
	return func(number uint64) { l.ledger.finish(reserved, number) }, nil
}

// position is the dispatcher's ledgerSource. It reads the journal first, because the registry
// publishes a state before the journal learns that its changes are applied.
func (d *dispatcher) position() (applied uint64, state *fsm.State) {
	applied = d.journal.Applied.Load()
	return applied, d.registry.State()
}

// reject counts a rejected change under the limit's flag, and returns an error that names the limit.
func (l Limits) reject(c fsm.Change, flag limitFlag) error {
	listener := "http"
	if c.Kind == fsm.KindRegister {
		listener = "tcp"
	}
	l.Counters.Add(counters.Limits, listener, string(flag))
	switch flag {
	case maxTopics:
		return api.Errorf(api.ErrLimit, "there are %d topics already, and -%s allows no more", l.Topics, flag)
	case maxChannelsPerTopic:
		return api.Errorf(api.ErrLimit, "topic %s has %d channels already, and -%s allows no more",
			c.Topic, l.ChannelsPerTopic, flag)
	default:
		return api.Errorf(api.ErrLimit, "this nsqd would have more than the %d registrations that -%s allows",
			l.Registrations, flag)
	}
}
