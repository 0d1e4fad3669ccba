package report

import (
	"slices"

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
			unclear = append(unclear, findings.UnclearDrain{Name: producer.String()})
		}
	}
	return unclear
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
