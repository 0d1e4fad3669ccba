package daemon

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/internal/repair"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// These keep a report small, because one response may relay the reports of several replicas.
const (
	reportedRepairs  = 4
	reportedChannels = 8
	reportedText     = 255
)

// reportRepairs keeps d.repairReport current until ctx is canceled. A report must not wait for that, because a fleet
// that cannot be called has a failure for each topic of each nsqd. For the same reason, a slow round delays the next.
func (d *Daemon) reportRepairs(ctx context.Context) error {
	for {
		began := time.Now()
		d.repairReport.Store(&diag.Repair{
			Mode:     d.repairMode(),
			Failures: abridgeFailures(d.repairs.Failures(), began),
			Suspects: abridgeSuspects(d.repairs.Suspects()),
		})
		if d.repairs == nil || !await.Sleep(ctx, min(max(time.Second, 20*time.Since(began)), findings.OwedFor)) {
			return nil
		}
	}
}

// abridgeFailures returns a few of the failures that have kept an owed channel missing for findings.OwedFor. Each nsqd
// gets a place before any gets a second one, because the nsqds may fail for different reasons.
func abridgeFailures(all []repair.Failure, now time.Time) (abridged []diag.FailedRepair) {
	var first, further []repair.Failure
	seen := make(map[fsm.ProducerKey]bool)
	for _, f := range all {
		switch {
		case len(f.Debt.Owed) == 0 || now.Sub(f.Since) < findings.OwedFor || !isReportable(f.Nsqd):
		case !seen[f.Nsqd.Producer()]:
			seen[f.Nsqd.Producer()], first = true, append(first, f)
		case len(further) < reportedRepairs:
			further = append(further, f)
		}
	}
	for _, f := range atMost(reportedRepairs, append(first, further...)) {
		r := diag.FailedRepair{
			Nsqd:     diag.Nsqd(f.Nsqd.Producer()),
			Topic:    f.Topic,
			Channels: atMost(reportedChannels, f.Debt.Owed),
			Owed:     len(f.Debt.Owed),
			IsBare:   f.IsBare,
			Advice:   f.Advice,
		}
		if f.IsBare {
			r.Blockers = atMost(reportedChannels, f.Debt.Blockers())
		}
		if f.Err != nil {
			r.Reason = diag.Printable(diag.Truncate(f.Err.Error(), reportedText))
		}
		abridged = append(abridged, r)
	}
	return abridged
}

func abridgeSuspects(all []repair.Suspect) (abridged []diag.Suspect) {
	for _, s := range all {
		if isReportable(s.Nsqd) {
			nsqd := diag.Nsqd(s.Nsqd.Producer())
			abridged = append(abridged, diag.Suspect{Nsqd: nsqd, Topic: s.Pause.Topic, PauseID: s.Pause.ID})
		}
	}
	slices.SortStableFunc(abridged, func(a, b diag.Suspect) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Nsqd.Address, b.Nsqd.Address))
	})
	return atMost(reportedRepairs, abridged)
}

// isReportable reports whether an nsqd's address is no longer than a DNS name can be.
func isReportable(nsqd fsm.ProducerInfo) bool { return len(nsqd.BroadcastAddress) <= reportedText }

func atMost[T any](n int, list []T) []T { return slices.Clone(list[:min(n, len(list))]) }
