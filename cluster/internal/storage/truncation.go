package storage

import (
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// TruncationWatch repeats the write of a new leader's entries for which the log was truncated. If that
// wait ends without success, it shuts the replica down.
//
// After such a failure, hashicorp/raft still believes that its log holds the truncated entries (raft.go,
// appendEntries). As a follower, the replica would reject every leader from then on. As a leader,
// it would leave a hole in its log and could never start again. A restart reloads the library's
// state from disk.
type TruncationWatch struct {
	raft.LogStore
	// Dir is the data path, which appears in error messages.
	Dir string
	// Failed is called with the reason for shutting down. It must not block.
	Failed func(error)
	// Space is used to wait for the disk. If it is nil, every write error is fatal.
	Space *Space
	// truncated is true between a truncation and the next successful append.
	truncated atomic.Bool
}

// DeleteRange implements raft.LogStore. A deletion that returns an error may still have taken
// effect.
func (w *TruncationWatch) DeleteRange(first, last uint64) error {
	if end, err := w.LastIndex(); err == nil && last < end {
		// This deletion is a compaction, not a truncation.
		return w.LogStore.DeleteRange(first, last)
	}
	w.truncated.Store(true)
	return w.check(w.retry(func() error { return w.LogStore.DeleteRange(first, last) }))
}

// StoreLog implements raft.LogStore.
func (w *TruncationWatch) StoreLog(entry *raft.Log) error { return w.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (w *TruncationWatch) StoreLogs(logs []*raft.Log) error {
	if err := w.check(w.retry(func() error { return w.LogStore.StoreLogs(logs) })); err != nil {
		return err
	}
	w.truncated.Store(false)
	return nil
}

// retry calls the write function. If the write follows a truncation and fails, retry
// waits for the disk and tries again.
func (w *TruncationWatch) retry(write func() error) error {
	for {
		err := write()
		if err == nil || !w.truncated.Load() || !w.Space.await() {
			return err
		}
	}
}

// check returns err, and shuts the replica down if the failed write followed a truncation.
func (w *TruncationWatch) check(err error) error {
	if err != nil && w.truncated.Load() {
		w.Failed(
			fmt.Errorf(
				"data path %s: log store: cannot replace truncated entries (%w); shutting down because "+
					"the log must be reloaded: %s", w.Dir, err, makeRoom))
	}
	return err
}
