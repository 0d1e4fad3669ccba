package duties

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
)

// transferWatch closes this replica if a transfer of leadership never ends, and remembers the last one that failed.
//
// It works around issue 696 of hashicorp/raft: if the leader steps down during a transfer, Raft may go on taking the
// transfer for unfinished. When that replica is the leader again, it refuses every entry until its process ends. No
// test reproduces the issue; TestTransferWatch shows when the watch closes the replica.
type transferWatch struct {
	call     time.Duration        // the longest call of Raft
	election func() time.Duration // returns Raft's election timeout, which bounds a transfer and changes
	failed   func(error)          // closes this replica

	mu       sync.Mutex
	refused  time.Duration // how long Raft has refused all entries because of a transfer
	last     time.Time     // the last refusal; zero if the last entry was not refused for that reason
	failedTo string        // the id of the replica to which the last transfer failed
	failedAt time.Time
}

// refusalStep is the most that the time between two refusals counts, because a longer gap means that the process was
// suspended.
const refusalStep = time.Second

// noteFailure stores that a transfer to the replica with the given id has failed.
func (w *transferWatch) noteFailure(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failedTo, w.failedAt = id, time.Now()
}

// retry returns how long no transfer to a replica is tried after one has failed. By then replication has dealt with the
// request of the failed one, or is held.
func (w *transferWatch) retry() time.Duration { return w.call + raftnet.MaxRetryDelay }

// failedRecently reports whether the last failed transfer was to that replica, and less than retry ago.
func (w *transferWatch) failedRecently(id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failedTo == id && time.Since(w.failedAt) < w.retry()
}

// limit returns more than any transfer takes.
func (w *transferWatch) limit() time.Duration { return 2*w.election() + 2*w.call }

// observe gets the result of each entry that was proposed on this replica.
func (w *transferWatch) observe(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		w.refused, w.last = 0, time.Time{}
		return
	}
	now := time.Now()
	if !w.last.IsZero() {
		w.refused += min(now.Sub(w.last), refusalStep)
	}
	w.last = now
	if limit := w.limit(); w.refused > limit {
		w.failed(fmt.Errorf("a transfer of leadership has not ended for %s, and nothing can be committed: "+
			"this replica stops so that others can lead; start it again", limit))
	}
}
