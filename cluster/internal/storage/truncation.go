package storage

import (
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// TruncationWatch ends the replica when the end of its log was removed for entries of a newer leader, but these cannot
// be written.
//
// hashicorp/raft still counts the removed entries then (raft.go, appendEntries, has a TODO about it). As a follower it
// refuses every leader from then on. As leader it would leave a hole in the log, after which the replica could never
// start again. A restart corrects what the library has in memory. TestWriteFailsAfterATruncation in package cluster
// shows the fault.
type TruncationWatch struct {
	raft.LogStore
	Dir       string      // the data path, for messages
	Failed    func(error) // is called with the reason why the replica must end; must not block
	Space     *Space      // is waited for when the disk is full; nil ends the replica at once
	truncated atomic.Bool // the end of the log was removed, and nothing was written since
}

// DeleteRange implements raft.LogStore. A deletion that returns an error may have happened all the same.
func (w *TruncationWatch) DeleteRange(first, last uint64) error {
	if end, err := w.LastIndex(); err == nil && last < end {
		return w.LogStore.DeleteRange(first, last) // a compaction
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

// retry repeats a write each time that there is space again, if the end of the log was removed before. It blocks while
// the disk is full.
func (w *TruncationWatch) retry(write func() error) error {
	for {
		err := write()
		if !IsDiskFull(err) || !w.truncated.Load() || !w.Space.await() {
			return err
		}
	}
}

// check returns the error of a write, and ends the replica if the end of the log was removed before.
func (w *TruncationWatch) check(err error) error {
	if err != nil && w.truncated.Load() {
		w.Failed(
			fmt.Errorf(
				"data path %s: log store: cannot replace entries that were overruled (%w); this replica ends, because "+
					"only a start reads what its log has now: %s", w.Dir, err, makeRoom))
	}
	return err
}
