package report

import (
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// unclearDrains returns the drains whose nsqd has stopped and may have come back.
func unclearDrains(state *fsm.State, connected []fsm.ProducerRow) (unclear []findings.UnclearDrain) {
	unclear = endedDrains(state)
	if len(state.Drained()) == 0 {
		return unclear
	}
	drainedAt, moved := retirements(state), movedNsqds(state, connected)
	for _, d := range state.Drained() {
		producer := history.Producer(d.Producer)
		if !state.HasSession(d.Producer) {
			if moved[producer] {
				unclear = append(unclear, findings.UnclearDrain{Name: producer.String(), Moved: true})
			}
			continue
		}
		since := state.History(history.Filter{Producer: producer.String(), After: drainedAt[producer]})
		if slices.ContainsFunc(since, func(r history.Record) bool { return r.Departure() && r.Unlisted }) {
			unclear = append(unclear, findings.UnclearDrain{Name: producer.String(), BackAt: lastReturn(since)})
		}
	}
	return unclear
}

// lastReturn returns when an nsqd last returned to lookups, given its history. The result is zero if the
// nsqd has been unlisted since.
func lastReturn(records []history.Record) (at time.Time) {
	for _, r := range records {
		switch {
		case r.Unlisted:
			at = time.Time{}
		case at.IsZero() && (r.Kind == history.NsqdConnected || r.Kind == history.NsqdResumed):
			at = r.Time
		}
	}
	return at
}

// allDrained returns the running nsqds if /publishers lists none of them. It leaves the Since field unset.
func allDrained(state *fsm.State, connected []fsm.ProducerRow) (all findings.AllDrained) {
	running := make(map[history.Producer]bool)
	for _, n := range connected {
		switch {
		case !n.Active:
		case n.Drained == nil:
			return findings.AllDrained{}
		case slices.ContainsFunc(n.Sessions, func(s fsm.SessionRow) bool { return !s.Orphan }):
			running[history.Producer(n.Producer())] = true
			all.Nsqds = append(all.Nsqds, n.Producer().String())
		}
	}
	for _, r := range state.History(history.Filter{Kind: history.NsqdDrained}) {
		if running[r.Producer] {
			all.LastDrain = r.Time
		}
	}
	return all
}

// endedDrains returns the drains that the leader has ended, if an nsqd is at the address and no operator has
// drained it since.
func endedDrains(state *fsm.State) (ended []findings.UnclearDrain) {
	seen := make(map[history.Producer]bool)
	for _, d := range state.Drained() {
		seen[history.Producer(d.Producer)] = true
	}
	for _, r := range slices.Backward(state.History(history.Filter{Kind: history.NsqdUndrained})) {
		if !seen[r.Producer] && r.Expired() && state.HasSession(fsm.ProducerKey(r.Producer)) {
			ended = append(ended, findings.UnclearDrain{Name: r.Producer.String(), EndedAt: r.Time})
		}
		seen[r.Producer] = true
	}
	return ended
}
