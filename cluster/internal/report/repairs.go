package report

import (
	"maps"
	"slices"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// pausedTopics returns the recorded pauses.
func pausedTopics(state *fsm.State) (paused []findings.PausedTopic) {
	for _, p := range state.Pauses() {
		at := findings.TopicOnNsqd{Topic: p.Topic, Nsqd: p.Nsqd.String(), Since: history.At(p.Millis)}
		paused = append(paused, findings.PausedTopic{TopicOnNsqd: at, ID: p.ID})
	}
	return paused
}

// withFailures returns the gaps that the replicas report, followed by those that only the registry shows. A replica
// knows more: which topics are new, and why it cannot call an nsqd. That cause holds for all gaps of the nsqd.
func withFailures(gaps []findings.Gap, state *fsm.State, reports map[string]diag.Report) (all []findings.Gap) {
	isReported, failedCalls := make(map[string]bool), make(map[string]findings.Gap)
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		for _, f := range reports[id].Repair.Failures {
			g := failedGap(state, f)
			if isReported[g.String()] || !isStillOpen(state, f) {
				continue
			}
			if isReported[g.String()], all = true, append(all, g); g.Cause == findings.CallFailed {
				failedCalls[g.Nsqd] = g
			}
		}
	}
	for _, g := range gaps {
		if failed, found := failedCalls[g.Nsqd]; found && g.Cause == findings.Unrepaired {
			g.Cause, g.Reason, g.Advice = failed.Cause, failed.Reason, failed.Advice
		}
		if !isReported[g.String()] {
			all = append(all, g)
		}
	}
	return all
}

// isStillOpen reports whether a connection of the nsqd lacks a channel of a failed repair. A replica may take until its
// next attempt to notice that someone else has created or deleted the channels.
func isStillOpen(state *fsm.State, f diag.FailedRepair) bool {
	nsqd := fsm.ProducerKey(f.Nsqd)
	row, _ := state.Producer(nsqd)
	return slices.ContainsFunc(f.Channels, func(channel string) bool {
		_, exists, _ := state.Size(f.Topic, channel)
		return exists && slices.ContainsFunc(row.Sessions, func(s fsm.SessionRow) bool {
			return !s.Orphan && !state.Registered(nsqd, s.SessionKey, f.Topic, channel)
		})
	})
}

func failedGap(state *fsm.State, f diag.FailedRepair) findings.Gap {
	g := newGap(state, fsm.ProducerKey(f.Nsqd), f.Topic, f.Channels, f.Blockers)
	g.IsBare, g.Wanted = f.IsBare, f.Owed
	if f.Reason != "" {
		g.Cause, g.Reason, g.Advice = findings.CallFailed, diag.Printable(f.Reason), diag.Printable(f.Advice)
	}
	return g
}
