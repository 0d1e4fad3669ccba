package nsqds

import (
	"cmp"
	"context"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// enrollOnTimer is the unattended run for all nsqds.
func (f *Fleet) enrollOnTimer(ctx context.Context, o EnrollOptions) (Enrollment, error) {
	// This read is linearizable, so the members that are read next are current too.
	targets, listErr := f.List(ctx, client.Linearizable)
	if listErr != nil && !client.CanRetry(listErr) {
		return Enrollment{}, listErr
	}
	s, err := f.Lookupd.Status(ctx)
	if err != nil {
		return Enrollment{}, cmp.Or(listErr, err)
	}
	if listErr != nil || s.Commit.State == api.CommitFailing {
		return f.enrollStranded(ctx, s, o.StateFile, listErr), nil
	}
	return f.enrollWithMembers(ctx, s, targets, o)
}
