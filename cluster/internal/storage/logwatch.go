package storage

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	pauses "github.com/raftlookupd/raftlookupd/internal/lib/platform/pause"
)

const (
	// WriteLimit is the default for DiskWatch.Limit. Time during which the process is paused does
	// not count.
	WriteLimit = 10 * time.Second
	// stallLimit is how long a write of entries may take before a leader stops sending heartbeats.
	// On a tolerant Space, it is also how long any write may take before the disk counts as hung.
	stallLimit = 3 * time.Second
	// FailureLimit is the number of failed reads and writes within failureSpan that shuts the replica
	// down. A successful write does not reset the count, because a nearly full disk often accepts the
	// small entry that follows an election while larger writes keep failing.
	FailureLimit = 3
	failureSpan  = time.Minute
)

// DiskWatch monitors Raft's writes. It reports the faults that its Space tolerates to that Space, and
// shuts the replica down when the disk otherwise hangs or keeps failing.
//
// DiskWatch works around issues 503, 614 and 666 of hashicorp/raft. A leader with a hung disk keeps
// sending heartbeats from other goroutines, so no other replica takes over. A leader with a failing
// disk steps down only to be reelected. A hung write cannot be turned into an error, because it
// might still reach the disk in a later term. TestPlainLeaderWithAHungLogGoesOnLeading and
// TestPlainLogFailsInSilence in the librarybugs package reproduce the bugs.
//
// Once a write has taken stallLimit, the transport stops sending heartbeats (see Stalled), and the
// other replicas elect a new leader. When the write completes, this replica sees the newer term and
// steps down.
type DiskWatch struct {
	// Dir is the data path, which appears in error messages.
	Dir string
	// Failed is called once with the reason for shutting down. The callback must not block.
	Failed func(error)
	// Limit is the longest that a single write may take.
	Limit time.Duration
	// Space is told of the faults that it tolerates. If Space is nil, a full disk counts like any other
	// failure.
	Space *Space
	// SoleVoter reports whether this replica is the only voter. The callback may be nil.
	SoleVoter func() bool
	// Discard asks for a snapshot to replace a corrupt or unreadable entry. It returns false if the entry
	// has not been applied, so that no snapshot can replace it. It may be nil, and must not block.
	Discard func(index uint64) bool

	// writeStartedAt is the time when the current append or truncation started, or nil if none is
	// in progress.
	writeStartedAt atomic.Pointer[time.Time]
	// writeTimes holds the durations of the last two appends or truncations, newest first.
	writeTimes [2]atomic.Int64

	mu sync.Mutex
	// failures holds the time of each failure within the last failureSpan.
	failures []time.Time
	// fatal is the error that was passed to the Failed callback.
	fatal error
}

// watch calls the write function, monitors its duration and returns its error. operation is a verb
// phrase for error messages, such as "write entries".
func (w *DiskWatch) watch(operation string, write func() error) error {
	// Wait for an overdue operation, during which the store would reject the write.
	for w.Space.overdue() && w.Space.pause() {
	}
	defer w.time(operation)()
	err := write()
	if w.Space.Note(err) {
		return err
	}
	if n := w.count(err); n >= FailureLimit {
		w.fail(fmt.Errorf("cannot %s, %d failures within %s (%w): %s", operation, n, failureSpan, err, adviceFor(err)))
	}
	return err
}

// time monitors the duration of a write, until the returned function is called.
func (w *DiskWatch) time(what string) (end func()) {
	if w.tolerant() {
		return w.Space.Time()
	}
	return pauses.AfterFunc(w.Limit, func() {
		w.fail(fmt.Errorf("cannot %s within %s because the disk hangs; shutting down so that another replica "+
			"can lead: check or replace the disk, then restart", what, w.Limit))
	})
}

func (w *DiskWatch) tolerant() bool { return w.Space != nil && w.Space.Tolerant }

func (w *DiskWatch) isSoleVoter() bool { return w.SoleVoter != nil && w.SoleVoter() }

// waitsOut reports whether a write that Raft cannot do without is repeated after failing with err.
func (w *DiskWatch) waitsOut(err error) bool { return w.tolerant() && w.Space.Tolerates(err) }

// SaveTerm calls votes.SaveTerm as a monitored write. If the DiskWatch is nil, the write is not
// monitored.
func (w *DiskWatch) SaveTerm(votes *VoteStore, term uint64) error {
	switch {
	case w == nil:
		return votes.SaveTerm(term)
	case w.Space.Hangs(): // Each of the leader's retries would leave another goroutine waiting.
		return ErrDiskHangs
	}
	return w.watch("write the term", func() error { return votes.SaveTerm(term) })
}

// errStalled is the error with which heartbeats fail while a write is stalled.
var errStalled = errors.New("heartbeat withheld because a log write is stalled")

// Stalled returns an error while a log write has been running for longer than stallLimit, and while
// a tolerant Space has any fault. It does not block.
func (w *DiskWatch) Stalled() error {
	if w == nil {
		return nil
	}
	if began := w.writeStartedAt.Load(); began != nil && time.Since(*began) > stallLimit {
		return errStalled
	}
	if w.tolerant() {
		return w.Space.Fault()
	}
	return nil
}

// Writing returns the start time of the append or truncation that Raft's main loop is waiting for.
// Two calls return the same pointer if they see the same write. Writing returns nil if there is no
// such write or if it has stalled. The call does not block.
func (w *DiskWatch) Writing() *time.Time {
	if w == nil || w.Stalled() != nil {
		return nil
	}
	return w.writeStartedAt.Load()
}

// Fault returns Space.Fault. It does not block.
func (w *DiskWatch) Fault() error {
	if w == nil {
		return nil
	}
	return w.Space.Fault()
}

// makeRoom is the advice that is appended to an error about a failed write.
const makeRoom = "free up space or replace the disk, then restart"

// adviceFor returns the advice for a failed write. Neither space nor a restart repairs a damaged log.
func adviceFor(err error) string {
	if isDamage(err) {
		return "check the disk; if the damage is permanent, " + moveAway
	}
	return makeRoom
}

// isDamage reports whether err concerns a part of the log, so that the rest of the disk may still work.
func isDamage(err error) bool {
	return errors.Is(err, ErrCorruptEntry) || errors.Is(err, ErrUnreadablePage)
}

// count records the error of a read or write, and returns the number of failures within failureSpan.
// The result is 0 if err is nil.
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

// fail shuts the replica down. Only the first call has an effect.
func (w *DiskWatch) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fatal == nil {
		w.fatal = fmt.Errorf("data path %s: log store: %w", w.Dir, err)
		w.Failed(w.fatal)
	}
}

// failure returns the error that was passed to the Failed callback, or nil.
func (w *DiskWatch) failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fatal
}

// WatchedLog is a log whose writes and failed reads are monitored by a DiskWatch.
type WatchedLog struct {
	raft.LogStore
	*DiskWatch
}

// GetLog implements raft.LogStore. A damaged entry that has been applied counts as compacted, so that Raft
// sends a snapshot instead. Any other failed read counts like a failed write, because it strands the
// follower that needs the entry. A sole voter keeps running even then, since nobody could take over.
func (w *WatchedLog) GetLog(index uint64, entry *raft.Log) error {
	err := w.LogStore.GetLog(index, entry)
	if isDamage(err) && w.Discard != nil && w.Discard(index) {
		return raft.ErrLogNotFound
	}
	if err == nil || errors.Is(err, raft.ErrLogNotFound) || w.Space.Tolerates(err) {
		return err
	}
	if !w.isSoleVoter() && w.count(err) >= FailureLimit {
		w.fail(fmt.Errorf("cannot read entry %d (%w); shutting down so that another replica can lead: "+
			"check or replace the disk, then restart", index, err))
	}
	return err
}

// StoreLog implements raft.LogStore.
func (w *WatchedLog) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. Raft calls it from one goroutine.
func (w *WatchedLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	defer w.begin()()
	err := w.watch("write entries", func() error { return w.LogStore.StoreLogs(logs) })
	if err != nil && logs[0].Index == 1 && !w.waitsOut(err) {
		// Bootstrapping has already stored its term, and a retry would mistake that term for an
		// existing cluster. Shut down, unless ConfigurationWatch repeats the write.
		w.fail(fmt.Errorf("cannot write the first entry (%w): %s", err, makeRoom))
	}
	return err
}

// begin records that Raft's main loop is waiting for a write, until the returned function is
// called.
func (w *DiskWatch) begin() (end func()) {
	now := time.Now()
	w.writeStartedAt.Store(&now)
	return func() {
		w.writeTimes[1].Store(w.writeTimes[0].Load())
		w.writeTimes[0].Store(int64(time.Since(now)))
		w.writeStartedAt.Store(nil)
	}
}

// loneWrites is the factor by which WriteTime discounts a single slow write.
const loneWrites = 3

// WriteTime estimates how long a log write takes, and is 0 before the first write. The estimate is
// the duration of the faster of the last two writes, so that a single outlier is ignored. However,
// it is never less than a third of the duration of the slower write, or of a write still in
// progress. WriteTime does not block.
func (w *DiskWatch) WriteTime() time.Duration {
	if w == nil {
		return 0
	}
	newest, before := time.Duration(w.writeTimes[0].Load()), time.Duration(w.writeTimes[1].Load())
	lone := max(newest, before)
	if began := w.writeStartedAt.Load(); began != nil {
		lone = max(lone, time.Since(*began))
	}
	return max(min(newest, before), lone/loneWrites)
}

// DeleteRange implements raft.LogStore. Only a truncation blocks Raft's main loop; compaction runs
// in another goroutine.
func (w *WatchedLog) DeleteRange(first, last uint64) error {
	if end, err := w.LastIndex(); err == nil && last >= end {
		defer w.begin()()
	}
	return w.watch("delete entries", func() error { return w.LogStore.DeleteRange(first, last) })
}

// WatchedStable is a stable store whose votes are monitored by a DiskWatch.
type WatchedStable struct {
	raft.StableStore
	*DiskWatch
	// Voted, if not nil, is called after each vote with the candidate and the time that it took to
	// store the vote. The callback must not block.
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

// GetUint64 implements raft.StableStore. The read fails once the replica is shutting down. Raft
// reads the store before it votes or bootstraps, so the failure stops it from doing either.
func (w *WatchedStable) GetUint64(key []byte) (uint64, error) {
	if err := w.failure(); err != nil {
		return 0, err
	}
	return w.StableStore.GetUint64(key)
}

// bootstrapTerm is the first term, which the library stores only while bootstrapping. It is the
// only term for which SetUint64 may fail, because the library cannot handle a failure to store any
// other.
const bootstrapTerm = 1

// SetUint64 implements raft.StableStore.
//
// While the disk is unusable, SetUint64 rejects bootstrapping, because writing the first entry would
// fail and cannot be retried. If this replica is the only voter, SetUint64 also waits for the
// disk before it stores any other new term. Otherwise the replica would win an election, step down
// because it cannot write its first entry, and repeat that forever.
func (w *WatchedStable) SetUint64(key []byte, n uint64) error {
	fault := w.Space.Fault()
	if known, _ := w.StableStore.GetUint64(key); string(key) == termKey && n != known && fault != nil {
		if n == bootstrapTerm {
			return fault
		}
		if w.isSoleVoter() {
			w.Space.await()
		}
	}
	return w.StableStore.SetUint64(key, n)
}
