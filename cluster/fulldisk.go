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
	// fullDiskRetry is the initial interval between test writes to a full disk. If the disk fills
	// up again within one interval after space became available, the interval doubles, up to
	// fullDiskMaxRetry.
	fullDiskRetry    = time.Second
	fullDiskMaxRetry = 30 * time.Second
	// freeSpaceInterval is how often to check the free space, so that an idle replica notices a
	// full disk too.
	freeSpaceInterval = 5 * time.Second
	// fullDiskLogInterval is how often to log that the disk is still full.
	fullDiskLogInterval = time.Minute
)

// fullDiskWatch detects when the disk becomes full and when it has space again. While the disk is
// full, this replica accepts no changes. See storage.Space.
type fullDiskWatch struct {
	data   *storage.DataPath
	stores *storage.Stores
	log    *slog.Logger
}

// run waits for free space each time the disk becomes full. It returns when ctx is canceled.
func (w *fullDiskWatch) run(ctx context.Context) error {
	var cleared time.Time // cleared is when space last became available.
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

// checkFreeSpace marks the disk as full if the disk has less free space than the log needs and a
// test write fails. Low free space alone is not conclusive, because the log may be able to reuse
// free pages within its file.
//
// checkFreeSpace does nothing until this replica belongs to a cluster, so that a full disk does not
// prevent the bootstrap.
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

// waitForSpace blocks until a test write succeeds. It returns false if ctx is canceled first.
func (w *fullDiskWatch) waitForSpace(ctx context.Context, retry time.Duration) bool {
	start := time.Now()
	var logged time.Time
	for err := w.stores.Space.Full(); err != nil; err = w.stores.TrySpace() {
		if time.Since(logged) >= fullDiskLogInterval {
			logged = time.Now()
			w.log.Error(
				"the disk is full: this replica is not ready and rejects changes until space is freed",
				"data_path", w.data.Dir, "for", time.Since(start).Round(time.Second), "error", err)
		}
		if !await.Sleep(ctx, retry) {
			return false
		}
	}
	w.log.Info(fmt.Sprintf("the disk has room again after %s: accepting changes",
		time.Since(start).Round(time.Millisecond)))
	w.stores.Space.Clear()
	return true
}
