package peers

import (
	"context"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// StatsOf asks the replicas with the given ids for their Stats, all at the same time. The result has the ids of those
// that answered. StatsOf blocks until the last one has answered or failed to, at most for as long as one call takes.
func (d *FailureDetector) StatsOf(ctx context.Context, ids []string) map[string]Stats {
	return await.AnswersOf(ids, func(id string) (Stats, error) {
		if id == d.ID {
			return d.Local.Stats(), nil
		}
		return d.Asker.Stats(ctx, id)
	})
}
