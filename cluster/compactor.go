package cluster

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// snapshotWait is how long a compaction waits for its snapshot.
const snapshotWait = time.Minute

// compactor bounds the size of the log in bytes, because hashicorp/raft bounds only the number of
// entries. See storage.CountedLog.
type compactor struct {
	stores *storage.Stores
	raft   *raft.Raft
	log    *slog.Logger
}

// run compacts the log whenever it has grown too large, until ctx is canceled.
func (c *compactor) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.stores.Counted.Grown:
		}
		if err := c.compact(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn("cannot compact the log yet", "error", err)
			await.Sleep(ctx, snapshotInterval)
		}
	}
}

// lazySnapshot is a raft.Future that does not request the snapshot until Error is called. The
// request blocks until Raft has finished the previous snapshot, and deferring it lets await.Future
// time out that wait too.
type lazySnapshot func() raft.SnapshotFuture

// Error implements raft.Future.
func (s lazySnapshot) Error() error { return s().Error() }

// compact takes a snapshot if one is due, and deletes all but the last few of the entries that the
// newest snapshot covers.
func (c *compactor) compact(ctx context.Context) error {
	log, snapshots := c.stores.Counted, c.stores.Snapshots
	if due, _ := log.Excess(snapshots.Newest().Index); due {
		ctx, cancel := context.WithTimeout(ctx, snapshotWait)
		defer cancel()
		if err := await.Future(ctx, lazySnapshot(c.raft.Snapshot)); err != nil &&
			!errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return err
		}
	}
	if _, upTo := log.Excess(snapshots.Newest().Index); upTo > 0 {
		return storage.DeleteTo(c.stores.RaftLog, upTo)
	}
	return nil
}
