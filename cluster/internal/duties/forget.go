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
	// scan reads all topics, so scans are much less frequent than checks for orphaned sessions.
	scansPerGrace = 20

	// drainRetention is how long an nsqd stays marked as drained after it has disconnected. This is
	// long enough for maintenance. It also ensures that the mark does not expire while the nsqd
	// could still be reported as offline.
	drainRetention = 24 * time.Hour
)

// expiryRequester is recorded in the history as the origin of the changes that this file makes.
var expiryRequester = fsm.Requester{Caller: "expiry"}

// ForgetUnused removes an ephemeral topic or channel once it has had no nsqd for the grace period.
// It also removes the drain marks of nsqds that disconnected long ago. Every replica tracks the
// ages, so that a leader change does not reset them. ForgetUnused runs until the context is
// canceled.
//
// The changes go through the leader's own journal, and use only change kinds that earlier releases
// can apply. A name is removed with a Prune change, which the registry rejects if an nsqd has
// registered the name in the meantime. A concurrent registration is therefore never lost.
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

// commitWhileLeading commits changes one batch at a time, so that the journal always has room for
// changes from nsqds. After an error, the next scan finds the remaining changes again.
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
	// index is the registry's log index at the last scan for ephemeral names that have no nsqd.
	index     uint64
	vacancies []fsm.Vacancy
	// firstSeen maps each ephemeral name that has no nsqd to the value of the elapsed field when a
	// scan first found the name in that condition.
	firstSeen map[fsm.Vacancy]time.Duration
}

// advance adds the step argument to all ages. It also starts tracking each ephemeral name that has
// lost its last nsqd since the previous scan.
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

// due returns the changes that remove expired names. A name has expired when it has had no nsqd for
// the grace period. The changes are in reverse name order, because a topic's channels are a sorted
// slice, and deleting from the end of a slice is cheapest.
func (a *vacancyAges) due(grace time.Duration) []fsm.Change {
	var changes []fsm.Change
	for _, v := range slices.Backward(a.vacancies) {
		if a.elapsed-a.firstSeen[v] >= grace {
			changes = append(changes, fsm.PruneChannel(v.Topic, v.Channel))
		}
	}
	return changes
}

// abandonedDrains returns an Undrain change for each drained nsqd that is disconnected and has no
// history record newer than drainRetention. It uses the registry's history instead of a timer,
// because the history survives when replicas are restarted or replaced. The history has a size
// limit, so an nsqd's records may be dropped sooner, and its drain mark then expires early. Early
// expiry bounds the number of drain marks in a fleet that replaces its nsqds quickly.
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
	// Undrain selects drains by HTTP address. Several drains share one HTTP address if an nsqd has
	// changed its TCP port.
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
