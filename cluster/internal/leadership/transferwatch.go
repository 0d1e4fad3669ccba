package leadership

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
)

// transferWatch shuts this replica down if a leadership transfer never finishes. The watch also
// remembers the last transfer that failed.
//
// hashicorp/raft hands a transfer to the target's replication goroutine through a channel that holds
// one request (leadershipTransfer in raft.go). A transfer that times out can leave its request there.
// The next transfer to that target then blocks on the send, which has no timeout, and Raft rejects
// every entry until the goroutine reads the channel. The goroutine never does so if the leader has
// stepped down (hashicorp/raft issue 696). Nor does it if the target has died, because the transport
// keeps retrying; TestLeaderWithAStuckTransferExits reproduces that.
type transferWatch struct {
	// call is the timeout of one Raft RPC.
	call time.Duration
	// election returns Raft's current election timeout, which bounds a transfer.
	election func() time.Duration
	// writeTime estimates how long a log write takes.
	writeTime func() time.Duration
	// failed shuts this replica down.
	failed func(error)

	mu sync.Mutex
	// rejectingFor is how long Raft has been rejecting every entry because of a transfer.
	rejectingFor time.Duration
	// last is when Raft last rejected an entry because of a transfer. It is reset to zero when a
	// proposal has any other result.
	last time.Time
	// failedTo is the target of the last failed transfer.
	failedTo string
	failedAt time.Time
}

// rejectionStep is the most that transferWatch.rejectingFor can grow from one rejection to the next. A
// longer gap between rejections is taken to mean that the process was suspended.
const rejectionStep = time.Second

// writesPerTransfer allows for a successor whose disk is as slow as this replica's. It may have to store a term
// and two batches of entries first, and the estimate of a write can be a third of its duration.
const writesPerTransfer = 9

// noteFailure records that a transfer to the replica with the given ID has failed.
func (w *transferWatch) noteFailure(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failedTo = id
	w.failedAt = time.Now()
}

// retry returns how long to wait before transferring leadership to a replica again after a failed
// transfer. After that time, Raft's replication goroutine has usually handled the failed transfer or
// is backing off. No wait guarantees that: while new entries arrive, the goroutine chooses at random
// between them and the transfer.
func (w *transferWatch) retry() time.Duration { return w.call + raftnet.MaxRetryDelay }

// failedRecently reports whether the last failed transfer was to the given replica and happened
// less than w.retry() ago.
func (w *transferWatch) failedRecently(id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failedTo == id && time.Since(w.failedAt) < w.retry()
}

// limit returns an upper bound for the duration of a healthy transfer.
func (w *transferWatch) limit() time.Duration {
	return 2*w.election() + 2*w.call + min(writesPerTransfer*w.writeTime(), maxTimeout)
}

// observe must be called with the result of every entry proposed on this replica.
func (w *transferWatch) observe(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		w.rejectingFor = 0
		w.last = time.Time{}
		return
	}
	now := time.Now()
	if !w.last.IsZero() {
		w.rejectingFor += min(now.Sub(w.last), rejectionStep)
	}
	w.last = now
	if limit := w.limit(); w.rejectingFor > limit {
		w.failed(fmt.Errorf("a leadership transfer has been stuck for %s, which blocks all commits: "+
			"this replica is exiting so that another can lead; start it again", limit))
	}
}
