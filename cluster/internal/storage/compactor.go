package storage

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// snapshotWait is how long a compaction waits for its snapshot.
const snapshotWait = time.Minute

// Compactor bounds the size of the log in bytes. hashicorp/raft bounds only the number of entries.
// See CountedLog.
type Compactor struct {
	Stores *Stores
	Raft   *raft.Raft
	// SnapshotDue asks for a snapshot, however small the log is.
	SnapshotDue <-chan struct{}
	Log         *slog.Logger
	// Retry is the pause after a failure.
	Retry time.Duration
}

// Run compacts the log whenever the log has grown too large, and replaces a snapshot that cannot be read,
// which would strand any follower that needs it. Run returns when ctx is canceled.
func (c *Compactor) Run(ctx context.Context) error {
	for {
		requested := false
		select {
		case <-ctx.Done():
			return nil
		case <-c.Stores.Counted.Grown:
		case <-c.SnapshotDue:
			requested = true
		case <-c.Stores.Snapshots.unreadable:
			requested = true
		}
		if err := c.Compact(ctx, requested); err != nil && ctx.Err() == nil {
			c.Log.Warn("cannot compact the log yet", "error", err)
			await.Sleep(ctx, c.Retry)
		}
	}
}

// Discard asks Compactor to cover a damaged entry that has been applied with a snapshot, and to delete
// the log past it if possible. It returns false if the last call was for the same entry, and does not block.
func (s *Stores) Discard(index uint64) (isNew bool) {
	// Raft compacts the log after every snapshot, so a needless one might run into the unreadable page.
	if s.Snapshots.Newest().Index < index || !s.Bolt.hasUnreadablePage() {
		defer await.Wake(s.Snapshots.unreadable)
	}
	return s.discarded.Swap(index) != index
}

// lazySnapshot is a raft.Future that does not request the snapshot until Error is called.
// Requesting a snapshot blocks until Raft has finished the previous one. Because the request is
// made inside Error, the timeout of await.Future covers that wait too.
type lazySnapshot func() raft.SnapshotFuture

// Error implements raft.Future.
func (s lazySnapshot) Error() error { return s().Error() }

// Compact takes a snapshot if one is due or requested. It then deletes the log entries that the newest
// snapshot covers, except for the last few.
func (c *Compactor) Compact(ctx context.Context, requested bool) error {
	log, snapshots := c.Stores.Counted, c.Stores.Snapshots
	if due, _ := log.Excess(snapshots.Newest().Index); due || requested {
		ctx, cancel := context.WithTimeout(ctx, snapshotWait)
		defer cancel()
		if err := await.Future(ctx, lazySnapshot(c.Raft.Snapshot)); err != nil &&
			!errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return err
		}
	}
	covered := snapshots.Newest().Index
	_, upTo := log.Excess(covered)
	first, err := log.FirstIndex()
	if err != nil {
		return err
	}
	// Damage seldom hits one entry alone, and any corrupt entry that remains would prevent the next start.
	corrupt := c.Stores.discarded.Load()
	if max(first, 1) <= corrupt && corrupt <= covered && c.Stores.Bolt.canDelete() {
		upTo = covered
	}
	return DeleteTo(c.Stores.RaftLog, upTo)
}
