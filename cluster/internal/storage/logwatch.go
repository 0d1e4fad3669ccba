package storage

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	pauses "github.com/raftlookupd/raftlookupd/internal/platform/pause"
)

const (
	// WriteLimit is the default of DiskWatch.Limit. Time in which the process is paused does not count.
	WriteLimit = 10 * time.Second
	// stallLimit is how long a write of entries may take before a leader stops sending heartbeats.
	stallLimit = 3 * time.Second
	// FailureLimit is the number of failed writes within failureSpan that ends the replica. Successful writes in
	// between do not reset the count, because the small entry of an election often fits where larger ones do not.
	FailureLimit = 3
	failureSpan  = time.Minute
)

// DiskWatch ends the replica when its disk hangs or keeps failing.
//
// It works around issues 503, 614 and 666 of hashicorp/raft. A leader whose disk hangs goes on sending heartbeats from
// other goroutines, so that no other replica is elected. A leader whose disk fails steps down and is elected again. A
// write that hangs is not turned into an error, because it might still reach the disk in a later term.
// TestPlainLeaderWithAHungLogGoesOnLeading and TestPlainLogFailsInSilence in package librarybugs show the issues.
//
// After stallLimit the transport sends no heartbeats, see Stalled. The others then elect a leader, as if this
// process were paused. When the write ends, this replica hears of the newer term and steps down.
type DiskWatch struct {
	Dir       string        // the data path, for messages
	Failed    func(error)   // is called once, with the reason why the replica must end; must not block
	Limit     time.Duration // longest duration of one write
	Space     *Space        // is filled by a write that does not fit; nil counts it as any other failure
	SoleVoter func() bool   // reports whether this replica is the only voter; nil means that it is not

	began atomic.Pointer[time.Time] // start of the current change of the log's end; nil for none
	took  [2]atomic.Int64           // duration of the newest two changes, the newest first

	mu       sync.Mutex
	failures []time.Time // times of the failed writes within failureSpan
	fatal    error       // what Failed was called with
}

// watch runs a write and judges its duration and its error, which it returns. what completes "cannot …".
func (w *DiskWatch) watch(what string, write func() error) error {
	finished := pauses.AfterFunc(w.Limit, func() {
		w.fail(fmt.Errorf("to %s takes longer than %s: the disk hangs; this replica ends so that others can lead: "+
			"check or replace the disk, then start again", what, w.Limit))
	})
	defer finished()
	err := write()
	if w.Space != nil && IsDiskFull(err) {
		w.Space.Fill(err)
		return err
	}
	if n := w.count(err); n >= FailureLimit {
		w.fail(fmt.Errorf("cannot %s, the failure number %d within %s (%w): %s", what, n, failureSpan, err, makeRoom))
	}
	return err
}

// SaveTerm calls votes.SaveTerm as a watched write. A nil DiskWatch does not watch it.
func (w *DiskWatch) SaveTerm(votes *VoteStore, term uint64) error {
	if w == nil {
		return votes.SaveTerm(term)
	}
	return w.watch("write the term", func() error { return votes.SaveTerm(term) })
}

// errStalled is returned by Stalled, so that heartbeats fail with it.
var errStalled = errors.New("not sent: a write of this replica's log hangs, so another is to lead")

// Stalled returns an error while a write of entries takes longer than 3 s. It does not block.
func (w *DiskWatch) Stalled() error {
	if w == nil {
		return nil
	}
	if began := w.began.Load(); began != nil && time.Since(*began) > stallLimit {
		return errStalled
	}
	return nil
}

// Writing identifies the change of the log's end for which Raft's main loop waits. It returns nil
// if there is none, or if it takes longer than stallLimit. It does not block.
func (w *DiskWatch) Writing() *time.Time {
	if w == nil || w.Stalled() != nil {
		return nil
	}
	return w.began.Load()
}

// DiskFull returns the error of the disk while it is full. It does not block.
func (w *DiskWatch) DiskFull() error {
	if w == nil {
		return nil
	}
	return w.Space.Full()
}

// makeRoom tells the operator what to do when a write has failed. It ends error messages.
const makeRoom = "make room or replace the disk, then start again"

// count records the error of a write, and returns the number of failures within failureSpan. It returns 0 for nil.
func (w *DiskWatch) count(err error) int {
	if err == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.failures = slices.DeleteFunc(w.failures, func(at time.Time) bool { return now.Sub(at) >= failureSpan })
	w.failures = append(w.failures, now)
	return len(w.failures)
}

// fail ends the replica. Only the first call has an effect.
func (w *DiskWatch) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fatal == nil {
		w.fatal = fmt.Errorf("data path %s: log store: %w", w.Dir, err)
		w.Failed(w.fatal)
	}
}

// failure returns the error that has ended the replica, nil for none.
func (w *DiskWatch) failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fatal
}

// WatchedLog passes the writes of a log through a DiskWatch.
type WatchedLog struct {
	raft.LogStore
	*DiskWatch
	// failedAt is the first index of a write that has failed, 0 for none. Its entries may be on disk all the same. Raft
	// does not know of them, and may write fewer entries in their place.
	failedAt uint64
}

// StoreLog implements raft.LogStore.
func (w *WatchedLog) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. Raft calls it from one goroutine.
func (w *WatchedLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	defer w.begin()()
	err := w.watch("write entries", func() error {
		if err := w.removeLanded(); err != nil {
			return err
		}
		return w.LogStore.StoreLogs(logs)
	})
	if err != nil && w.failedAt == 0 {
		w.failedAt = logs[0].Index
	}
	if err != nil && logs[0].Index == 1 {
		// The bootstrap has written its term before, so a second attempt would take it for done.
		w.fail(fmt.Errorf("cannot write the first entry (%w): %s", err, makeRoom))
	}
	return err
}

// begin notes that Raft's main loop waits for a write, until end is called.
func (w *DiskWatch) begin() (end func()) {
	now := time.Now()
	w.began.Store(&now)
	return func() {
		w.took[1].Store(w.took[0].Load())
		w.took[0].Store(int64(time.Since(now)))
		w.began.Store(nil)
	}
}

const (
	// SlowWrite is the WriteTime from which on a disk counts as slow.
	SlowWrite = 200 * time.Millisecond
	// loneWrites is how much longer than others one write must take to count.
	loneWrites = 3
)

// WriteTime returns how long a write of entries takes, 0 before the first one. That is the shorter
// of the newest two. A single longer one, which may not have ended, counts a third. It does not
// block.
func (w *DiskWatch) WriteTime() time.Duration {
	if w == nil {
		return 0
	}
	newest, before := time.Duration(w.took[0].Load()), time.Duration(w.took[1].Load())
	lone := max(newest, before)
	if began := w.began.Load(); began != nil {
		lone = max(lone, time.Since(*began))
	}
	return max(min(newest, before), lone/loneWrites)
}

// removeLanded deletes the entries that a failed write has left on disk.
func (w *WatchedLog) removeLanded() error {
	if w.failedAt == 0 {
		return nil
	}
	last, err := w.LastIndex()
	if err == nil && last >= w.failedAt {
		err = w.LogStore.DeleteRange(w.failedAt, last)
	}
	if err == nil {
		w.failedAt = 0
	}
	return err
}

// DeleteRange implements raft.LogStore. Raft removes the end of the log in its main loop, and
// compacts it in another goroutine.
func (w *WatchedLog) DeleteRange(first, last uint64) error {
	if end, err := w.LastIndex(); err == nil && last >= end {
		defer w.begin()()
	}
	return w.watch("delete entries", func() error { return w.LogStore.DeleteRange(first, last) })
}

// WatchedStable passes the votes through a DiskWatch.
type WatchedStable struct {
	raft.StableStore
	*DiskWatch
	// Voted is called after each vote, with the candidate and the time that the write took. It must
	// not block. nil for none.
	Voted func(candidate string, took time.Duration)
}

// Set implements raft.StableStore.
func (w *WatchedStable) Set(key, value []byte) error {
	began := time.Now()
	err := w.watch("write a vote", func() error { return w.StableStore.Set(key, value) })
	if w.Voted != nil {
		w.Voted(string(value), time.Since(began))
	}
	return err
}

// GetUint64 implements raft.StableStore. It fails once the replica is ending. So such a replica neither votes nor
// repeats a bootstrap, because the library reads first for both.
func (w *WatchedStable) GetUint64(key []byte) (uint64, error) {
	if err := w.failure(); err != nil {
		return 0, err
	}
	return w.StableStore.GetUint64(key)
}

// bootstrapTerm is the term that only a bootstrap sets. A bootstrap returns the error of the store.
const bootstrapTerm = 1

// SetUint64 implements raft.StableStore.
//
// While the disk is full it refuses a bootstrap: the first entry would fail, and there is no second
// attempt. It blocks before any other new term if this replica is the only voter. Otherwise it
// would be elected, fail as leader because entries do not fit, and be elected again, for ever.
func (w *WatchedStable) SetUint64(key []byte, n uint64) error {
	if known, _ := w.StableStore.GetUint64(key); string(key) == termKey && n != known && w.Space.Full() != nil {
		if n == bootstrapTerm {
			return ErrDiskFull
		}
		if w.SoleVoter != nil && w.SoleVoter() {
			w.Space.await()
		}
	}
	return w.StableStore.SetUint64(key, n)
}
