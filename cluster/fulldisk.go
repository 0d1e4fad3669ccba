package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"time"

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

func newFullDiskWatch(data *storage.DataPath, stores *storage.Stores, hooks hooks, log *slog.Logger) *fullDiskWatch {
	w := &fullDiskWatch{data: data, stores: stores, log: log, trySpace: stores.TrySpace}
	if hooks.trySpace != nil {
		w.trySpace = hooks.trySpace
	}
	return w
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
