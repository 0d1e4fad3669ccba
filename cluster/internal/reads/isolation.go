package reads

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/overlay"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// WatchIsolation marks this replica as isolated when it has been without a leader for the isolation
// timeout. It then closes the connections of its nsqds, so that they register at another replica,
// unless reads include their changes without a majority. It runs until the context ends.
func (r *Reads) WatchIsolation(ctx context.Context, sessions *journal.Sessions, o *overlay.Overlay) error {
	period := await.Period(r.isolationTimeout)
	await.Tick(ctx, period, func(step time.Duration) {
		if r.ConnectedToLeader() {
			// Below zero, because a tick may have begun just before the leader was lost.
			r.Leaderless.Store(int64(-2 * period))
			if r.Isolated.Swap(false) {
				r.log.Info("a leader is known again: accepting nsqds")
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
			r.log.Error("no leader, or no room on the disk, for the isolation timeout: sending nsqds elsewhere",
				"timeout", r.isolationTimeout)
		}
		sessions.EvictAll()
	})
	return nil
}

// isolated reports whether a replica has been without a leader for too long.
func isolated(leaderless, timeout time.Duration) bool { return leaderless >= timeout }

// ConnectedToLeader reports whether this replica is connected to a leader, or is the leader, and
// has room on its disk. It does not block.
func (r *Reads) ConnectedToLeader() bool {
	term := r.leadership.Term()
	if !term.Own && r.client.LosesBatches() && r.journal.Length() > 0 {
		return false // Small requests pass, but the changes of nsqds do not.
	}
	return r.space.Full() == nil &&
		isConnected(term.HasLeader(), term.Own, ageOf(time.Now(), loadTime(&r.answered)), r.isolationTimeout)
}

// maxUnanswered is how long a leader may leave this replica's requests unanswered before the replica counts as
// disconnected.
const maxUnanswered = 5 * time.Second

// isConnected reports whether a replica counts as connected to a leader. known says that it knows a leader, itself that
// it is the leader. answered is the time since it sent the last request that the leader has answered, negative for
// none. isolation is the isolation timeout. Heartbeats are not enough, because the changes of nsqds need the way from
// this replica to the leader.
func isConnected(known, itself bool, answered, isolation time.Duration) bool {
	if !known || itself {
		return known
	}
	return answered >= 0 && answered <= min(maxUnanswered, isolation/2)
}
