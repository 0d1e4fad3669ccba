package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

const (
	// fullDiskRetry is the time between two attempts to write to a full disk. It doubles, up to fullDiskMaxRetry, each
	// time that the disk is full again within that time.
	fullDiskRetry    = time.Second
	fullDiskMaxRetry = 30 * time.Second
	// freeSpaceInterval is the time between two looks at the free space, so that a replica that
	// writes nothing notices a full disk too.
	freeSpaceInterval = 5 * time.Second
	// fullDiskLogInterval is the time between two log lines about a full disk.
	fullDiskLogInterval = time.Minute
)

// fullDiskWatch notices when the disk is full, and when it has space again. In between this replica accepts no changes;
// see storage.Space.
type fullDiskWatch struct {
	data     *storage.DataPath
	stores   *storage.Stores
	log      *slog.Logger
	trySpace func() error // storage.Stores.TrySpace, unless a test replaces it
}

// run waits for space whenever the disk is full, until the context ends.
func (w *fullDiskWatch) run(ctx context.Context) error {
	var cleared time.Time // when there was space again
	retry := fullDiskRetry
	t := time.NewTicker(freeSpaceInterval)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			w.checkFreeSpace()
			continue
		case <-w.stores.Space.Filled:
		}
		if retry = min(2*retry, fullDiskMaxRetry); time.Since(cleared) > retry {
			retry = fullDiskRetry
		}
		if !w.waitForSpace(ctx, retry) {
			return nil
		}
		cleared = time.Now()
	}
}

// checkFreeSpace marks the disk as full if it has less space than the log needs, and a write fails. The write is tried
// because the file of the log may have free pages.
//
// It does nothing before the log has an entry, because a full disk must not stop a cluster that is being formed.
func (w *fullDiskWatch) checkFreeSpace() {
	if w.data.Cluster() == "" {
		return
	}
	if free, err := platform.FreeSpace(w.data.Dir); err != nil || free >= storage.SpaceNeeded {
		return
	}
	if err := w.stores.TrySpace(); storage.IsDiskFull(err) {
		w.stores.Space.Fill(err)
	}
}

// waitForSpace blocks until a write to the disk succeeds. It returns false if the context ends first.
func (w *fullDiskWatch) waitForSpace(ctx context.Context, retry time.Duration) bool {
	start := time.Now()
	var logged time.Time
	for err := w.stores.Space.Full(); err != nil; err = w.trySpace() {
		if time.Since(logged) >= fullDiskLogInterval {
			logged = time.Now()
			w.log.Error(
				"the disk is full: this replica is not ready and takes no changes until there is room for its log",
				"data_path", w.data.Dir, "for", time.Since(start).Round(time.Second), "error", err)
		}
		if !await.Sleep(ctx, retry) {
			return false
		}
	}
	w.log.Info(fmt.Sprintf("the disk has room again after %s: taking changes",
		time.Since(start).Round(time.Millisecond)))
	w.stores.Space.Clear()
	return true
}

// snapshotWait is how long a compaction waits for its snapshot.
const snapshotWait = time.Minute

// compactor bounds the size of the log in bytes, because hashicorp/raft bounds only the number of entries: see
// storage.CountedLog.
type compactor struct {
	stores *storage.Stores
	raft   *raft.Raft
	log    *slog.Logger
}

// run compacts the log whenever it has grown too large, until the context ends.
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

// lazySnapshot requests a snapshot only when its Error is called. The request itself may block, because the library
// accepts it once the previous snapshot is done.
type lazySnapshot func() raft.SnapshotFuture

// Error implements raft.Future.
func (s lazySnapshot) Error() error { return s().Error() }

// compact takes a snapshot if one is due, and removes the entries that the newest one covers, except for the last few.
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

// closeGap removes old entries in front of a hole in the log, before Raft starts: see storage.Stores.CloseGap.
func closeGap(data *storage.DataPath, stores *storage.Stores, log *slog.Logger) error {
	upTo, err := stores.CloseGap()
	if err != nil {
		return storage.DataError(data.Dir, "cannot be put in order: %w: %s", err, storage.CheckDisk)
	}
	if upTo > 0 {
		log.Info("removed entries that a snapshot has made obsolete from the log", "up_to", upTo,
			"snapshot", stores.Found.Snapshot.Index)
	}
	return nil
}
