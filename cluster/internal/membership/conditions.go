package membership

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// reportInterval is how often Report updates its condition.
const reportInterval = time.Second

// Report raises a condition while there are signs that this replica is in the wrong cluster. It runs
// until ctx is canceled.
func (m *Membership) Report(ctx context.Context, to *diag.Conditions) error {
	defer to.Clear(diag.NoCluster, "")
	await.Tick(ctx, reportInterval, func(time.Duration) {
		if copied, ok := m.copyCondition(); ok {
			to.Set(copied)
		} else if called, ok := m.callerCondition(); ok {
			to.Set(called)
		} else {
			to.Clear(diag.NoCluster, "")
		}
	})
	return nil
}
