package duties

import (
	"context"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

const (
	// scansPerGrace is how many times ForgetUnused scans the registry within one grace period. A
	// scan reads all topics, so it is much less frequent than the check for orphaned sessions.
	scansPerGrace = 20

	// drainRetention is how long an nsqd stays marked as drained after it has disconnected. It is
	// long enough for maintenance, and at least as long as the nsqd would otherwise be reported as
	// offline.
	drainRetention = 24 * time.Hour
)

// expiryRequester is what the history shows as the origin of the changes in this file.
var expiryRequester = fsm.Requester{Caller: "expiry"}

// ForgetUnused removes ephemeral topics and channels that no nsqd has had registered for the grace
// period, and the drain marks of nsqds that disconnected long ago. Every replica tracks the ages,
// so that a leader change does not reset them. ForgetUnused runs until the context is canceled.
//
// The changes go through the leader's own journal, and use only kinds of change that earlier
// releases can apply. The registry rejects a Prune of a name that an nsqd has registered by the
// time the entry is applied, so a concurrent registration is never lost.
func (l *Leader) ForgetUnused(ctx context.Context, j *journal.Journal) error {
	var vacancies vacancyAges
	period := max(l.cfg.ReplicaGrace/scansPerGrace, time.Millisecond)
	await.Tick(ctx, period, func(step time.Duration) {
		if head := l.registry.Head(); !head.HasEphemeral() && len(head.Drained()) == 0 {
			vacancies = vacancyAges{}
			return
		}
		term, state := l.leadership.Term(), l.registry.State()
		if !term.HasLeader() {
			// Stop the clock, because no nsqd can register a name while there is no leader.
			step = 0
		}
		vacancies.advance(state, step)
		if term.Own {
			changes := append(vacancies.due(l.cfg.ReplicaGrace), abandonedDrains(state, time.Now())...)
			l.commitWhileLeading(ctx, j, changes)
		}
	})
	return nil
}

// commitWhileLeading commits changes one batch at a time, so that they never crowd the changes of
// nsqds out of the journal. After an error, the next scan finds the remaining changes again.
func (l *Leader) commitWhileLeading(ctx context.Context, j *journal.Journal, changes []fsm.Change) {
	for batch := range slices.Chunk(changes, journal.MaxBatchChanges) {
		for _, c := range batch {
			if _, err := j.Append(c.AskedBy(expiryRequester), nil); err != nil {
				return
			}
		}
		if j.Wait(ctx, j.Newest()) != nil || !l.leadership.Term().Own {
			return
		}
	}
}

// vacancyAges tracks how long each ephemeral topic and channel has had no nsqd. The zero value is
// ready for use.
type vacancyAges struct {
	// elapsed is the sum of all steps.
	elapsed time.Duration
	// index is the log index of the state that was last scanned for ephemeral names without an
	// nsqd.
	index     uint64
	vacancies []fsm.Vacancy
	// firstSeen holds, for each ephemeral name without an nsqd, the value of elapsed when that was
	// first noticed.
	firstSeen map[fsm.Vacancy]time.Duration
}

// advance adds step to all ages, and starts tracking the ephemeral names in state that have newly
// lost their last nsqd.
func (a *vacancyAges) advance(state *fsm.State, step time.Duration) {
	a.elapsed += step
	if state.Index() == a.index {
		return
	}
	a.index = state.Index()
	a.vacancies = slices.Collect(state.Vacancies)
	firstSeen := make(map[fsm.Vacancy]time.Duration, len(a.vacancies))
	for _, v := range a.vacancies {
		seen, known := a.firstSeen[v]
		if !known {
			seen = a.elapsed
		}
		firstSeen[v] = seen
	}
	a.firstSeen = firstSeen
}

// due returns the changes that remove the names that have had no nsqd for the grace period. The
// changes are in reverse name order, because a topic's channels are a sorted slice, and deleting from
// its end is cheapest.
func (a *vacancyAges) due(grace time.Duration) []fsm.Change {
	var changes []fsm.Change
	for _, v := range slices.Backward(a.vacancies) {
		if a.elapsed-a.firstSeen[v] >= grace {
			changes = append(changes, fsm.PruneChannel(v.Topic, v.Channel))
		}
	}
	return changes
}

// abandonedDrains returns Undrain changes for the drained nsqds that are disconnected and have no
// history record newer than drainRetention. It uses the history because, unlike a timer, the
// history survives when replicas are restarted or replaced. The history's size limit also bounds
// the number of drain marks in a fleet that replaces its nsqds quickly.
func abandonedDrains(state *fsm.State, now time.Time) []fsm.Change {
	if len(state.Drained()) == 0 {
		return nil
	}
	recent := make(map[fsm.ProducerKey]bool)
	for _, kind := range []history.Kind{history.NsqdDrained, history.NsqdDisconnected, history.NsqdExpired} {
		for _, r := range state.History(history.Filter{Kind: kind}) {
			if now.Sub(r.Time) < drainRetention {
				recent[fsm.ProducerKey(r.Producer)] = true
			}
		}
	}
	// Undrain selects by HTTP address, which several drains share if an nsqd changed its TCP port.
	needed := make(map[string]bool)
	for _, d := range state.Drained() {
		needed[d.Node] = needed[d.Node] || recent[d.Producer] || state.HasSession(d.Producer)
	}
	var changes []fsm.Change
	for node, isNeeded := range needed {
		if !isNeeded {
			changes = append(changes, fsm.Undrain(node))
		}
	}
	return changes
}
