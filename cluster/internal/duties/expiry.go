package duties

import (
	"context"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// orphanAges holds how long this replica has seen each group of orphans. Every replica measures that, so that a new
// leader goes on where the old one was.
type orphanAges map[fsm.OrphanGroup]time.Duration

// orphanTick describes one step of time.
type orphanTick struct {
	step   time.Duration
	groups []fsm.OrphanGroup
	// hasLeader says that a leader was known during the whole step. Otherwise no orphan ages, because no replica
	// accepts nsqds.
	hasLeader bool
	// isolated says that no leader was known for the isolation timeout. Then this replica has closed the connections of
	// its nsqds, and they get the whole grace again to come back.
	isolated bool
	// isLeader says that this replica was the leader in one term during the whole step. Groups of format 0 age only
	// then, because they do not tell new orphans from old ones.
	isLeader bool
	returned map[string]bool // ids of the replicas that came back, so that their groups of format 0 are new ones
}

// older returns the ages after a step, for the groups that exist now. A group that is new to this replica has age 0.
func (a orphanAges) advance(tick orphanTick) orphanAges {
	next := make(orphanAges, len(tick.groups))
	for _, g := range tick.groups {
		age, known := a[g]
		grows, begins := tick.hasLeader, tick.isolated
		if g.Since == 0 {
			grows, begins = tick.isLeader, tick.isolated || !tick.isLeader || tick.returned[g.Replica]
		}
		switch {
		case !known || begins:
			age = 0
		case grows:
			age += tick.step
		}
		next[g] = age
	}
	return next
}

// due returns the commands that expire the groups that have reached the grace, in the order of groups. format is the
// format of log entries that is in force.
func (a orphanAges) due(grace time.Duration, format uint64, groups []fsm.OrphanGroup) []fsm.Change {
	var changes []fsm.Change
	for _, g := range groups {
		switch {
		case a[g] < grace:
		case format >= fsm.KindExpireOrphans.Format():
			changes = append(changes, fsm.ExpireOrphans(g))
		default:
			changes = append(changes, fsm.ExpireReplica(g.Replica, g.Incarnation))
		}
	}
	return changes
}

// returned collects the ids of lost replicas that came back. The zero value is ready.
type returned struct {
	mu  sync.Mutex
	ids map[string]bool
}

// Note adds an id.
func (r *returned) Note(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ids == nil {
		r.ids = make(map[string]bool)
	}
	r.ids[id] = true
}

// Take returns the ids that were added since the last call.
func (r *returned) Take() map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	ids := r.ids
	r.ids = nil
	return ids
}

// orphanExpiry measures the ages of orphans. The zero value is ready.
type orphanExpiry struct {
	ages      orphanAges
	hadLeader bool   // a leader was known at the last step
	term      uint64 // in which this replica was the leader then, or 0
}

// step updates the ages. hasLeader says that a leader is known now, and term is the term in which this replica is the
// leader, or 0. step sets hasLeader and isLeader of the tick from these values and those of the last step.
func (e *orphanExpiry) step(tick orphanTick, hasLeader bool, term uint64) {
	tick.hasLeader, tick.isLeader = e.hadLeader && hasLeader, term != 0 && term == e.term
	e.ages = e.ages.advance(tick)
	e.hadLeader, e.term = hasLeader, term
}

// WatchOrphans measures the ages of orphans until the context ends, and expires them while this replica is the leader.
func (l *Leader) WatchOrphans(ctx context.Context) error {
	var watch orphanExpiry
	await.Tick(ctx, await.Period(l.cfg.ReplicaGrace), func(step time.Duration) {
		term, state := l.leadership.Term(), l.registry.State()
		groups := state.Orphans()
		watch.step(orphanTick{
			step:     step,
			groups:   groups,
			isolated: l.isolation.IsIsolated(),
			returned: l.Returned.Take(),
		}, term.HasLeader(), term.Led())
		if term.Own {
			l.ProposeCommands(watch.ages.due(l.cfg.ReplicaGrace, state.Format(), groups)...)
		}
	})
	return nil
}
