package reads

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/overlay"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// WatchIsolation marks this replica as isolated once it has been without a leader for the isolation
// timeout. The replica then disconnects its nsqds so that they register elsewhere, unless the
// overlay is serving their changes. WatchIsolation runs until ctx is canceled.
func (r *Reads) WatchIsolation(ctx context.Context, sessions *journal.Sessions, o *overlay.Overlay) error {
	period := await.Period(r.isolationTimeout)
	await.Tick(ctx, period, func(step time.Duration) {
		if r.ConnectedToLeader() {
			// Reset the counter to a negative value instead of zero. The next tick adds a whole
			// interval, even if the leader was lost only just before that tick. Starting from zero
			// would therefore overstate the time without a leader.
			r.Leaderless.Store(int64(-2 * period))
			if r.Isolated.Swap(false) {
				r.log.Info("reconnected to a leader: accepting nsqds")
			}
			return
		}
		if !isolated(time.Duration(r.Leaderless.Add(int64(step))), r.isolationTimeout) {
			return
		}
		first := !r.Isolated.Swap(true)
		if o.On() && r.space.Full() == nil {
			return
		}
		if first {
			r.log.Error("no leader or no disk space for the isolation timeout: disconnecting nsqds",
				"timeout", r.isolationTimeout)
		}
		sessions.EvictAll()
	})
	return nil
}

// isolated reports whether a replica has been without a leader for too long.
func isolated(leaderless, timeout time.Duration) bool { return leaderless >= timeout }

// ConnectedToLeader reports whether this replica can commit changes: it is the leader or is
// connected to the leader, and its disk is not full. A follower with queued changes does not count
// as connected if its link to the leader drops batches. ConnectedToLeader does not block.
func (r *Reads) ConnectedToLeader() bool {
	term := r.leadership.Term()
	if !term.Own && r.client.LosesBatches() && r.journal.Length() > 0 {
		// The link to the leader delivers small requests but drops batches of changes.
		return false
	}
	return r.space.Full() == nil &&
		isConnected(term.HasLeader(), term.Own, ageOf(time.Now(), loadTime(&r.answered)), r.isolationTimeout)
}

// maxUnanswered is how long a leader may leave this replica's requests unanswered before the replica counts as
// disconnected.
const maxUnanswered = 5 * time.Second

// isConnected reports whether a replica counts as connected to the leader. The "known" argument is
// true if the replica knows a leader, and "itself" is true if the replica is that leader. The
// "answered" argument is the age of the last request that got a response from the leader, or
// negative if there is none.
//
// Receiving heartbeats is not enough, because changes travel in the other direction.
func isConnected(known, itself bool, answered, isolation time.Duration) bool {
	if !known || itself {
		return known
	}
	return answered >= 0 && answered <= min(maxUnanswered, isolation/2)
}
