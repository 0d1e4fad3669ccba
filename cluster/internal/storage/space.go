package storage

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform/pause"
)

// SpaceNeeded is how many bytes must be writable before a replica whose disk was full resumes
// writing. The value is larger than any log entry.
//
// A replica with a full disk keeps running, because it can still serve lookups and because all
// replicas may run out of space together. Until a write of this size succeeds, the replica is not
// ready, accepts no changes and does not campaign. A smaller write would prove nothing, because the
// small entry that follows an election often fits even when larger entries do not.
const SpaceNeeded = 1 << 20

// retryInterval is how often Raft's reads and writes check whether the disk has come back.
const retryInterval = 100 * time.Millisecond

// Space knows whether the disk is usable; see Fault. A write that fails reports its error with Note.
// The owner then probes the disk, and calls Clear once a write succeeds. A nil *Space has no faults.
type Space struct {
	// Broke is signaled when Note records the first fault since NewSpace or the last Clear.
	Broke chan struct{}
	// Blocked lets a select statement detect that Raft's main loop may be waiting for the disk
	// indefinitely. Receiving from the channel blocks at all other times.
	Blocked chan struct{}

	// hungWrites counts the writes in progress that have exceeded stallLimit.
	hungWrites atomic.Int32
	// failedRead is the index of the last entry that Raft could not read, or 0.
	failedRead atomic.Uint64
	// fault is the fault that Note has recorded, or nil. It is written while holding mu.
	fault atomic.Pointer[error]

	mu sync.Mutex
	// cleared is closed by Clear. It is nil until the first fault.
	cleared chan struct{}
	// closed is set by Close, and makes the await method return immediately.
	closed bool
}

// NewSpace returns the Space of a usable disk.
func NewSpace() *Space {
	return &Space{Broke: make(chan struct{}, 1), Blocked: make(chan struct{})}
}

// Fault returns why the disk is unusable, or nil. The error wraps ErrDiskFull, ErrDiskFailed or
// ErrDiskHangs. Fault does not block.
func (s *Space) Fault() error {
	if s.overdue() {
		return ErrDiskHangs
	}
	return s.rejection()
}

// overdue reports whether an operation in progress has exceeded stallLimit. Unlike a fault that Note has
// recorded, that ends without a probe.
func (s *Space) overdue() bool { return s != nil && s.hungWrites.Load() > 0 }

// Full returns ErrDiskFull if that is the disk's fault, and nil otherwise.
func (s *Space) Full() error {
	if errors.Is(s.Fault(), ErrDiskFull) {
		return ErrDiskFull
	}
	return nil
}

// Hangs reports whether the disk's fault is ErrDiskHangs.
func (s *Space) Hangs() bool { return errors.Is(s.Fault(), ErrDiskHangs) }

// WarnOfWrite logs a failed write to the data path, except when a fault is already
// known. That fault has been logged once. Logging each failure would repeat the message every few
// seconds, as the write is retried.
func (s *Space) WarnOfWrite(log *slog.Logger, what string, err error) {
	if s.Fault() == nil {
		log.Warn(what, "error", err)
	}
}

// Note records the fault that the error of a write reveals, whatever its cause, and reports whether
// there is one.
func (s *Space) Note(err error) (isFault bool) {
	if s == nil || err == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if fault := asFault(err); !s.closed && s.fault.Swap(&fault) == nil {
		s.cleared = make(chan struct{})
		await.Wake(s.Broke)
	}
	return true
}

// Clear records that the disk takes writes again.
func (s *Space) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fault.Swap(nil) != nil {
		close(s.cleared)
	}
}

// Time monitors a write until the returned function is called. The disk counts as hung from when the
// write exceeds stallLimit until it ends.
func (s *Space) Time() (end func()) {
	if s == nil {
		return func() {}
	}
	done := make(chan struct{})
	// Whichever comes second, the timer or the end of the write, ends the hang.
	var second atomic.Bool
	arrive := func() {
		if second.Swap(true) {
			s.hungWrites.Add(-1)
		}
	}
	stop := pause.AfterFunc(stallLimit, func() {
		s.hungWrites.Add(1)
		arrive()
		s.blockUntil(done)
	})
	return func() {
		stop()
		arrive()
		close(done)
	}
}

// blockUntil sends on Blocked until the done channel is closed.
func (s *Space) blockUntil(done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		default:
		}
		select {
		case <-done:
		case s.Blocked <- struct{}{}:
		}
	}
}

// Close releases all current and future waiters, so that the replica can shut down.
func (s *Space) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.Clear()
}

// await blocks until the fault that Note has recorded is cleared, and returns false if the replica is
// shutting down. Only Raft's main loop calls await, so this replica looks paused to the other replicas
// during the wait.
func (s *Space) await() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	cleared := s.cleared
	s.mu.Unlock()
	if cleared != nil {
		s.blockUntil(cleared)
	}
	return s.isOpen()
}

// pause blocks for retryInterval, and returns false if the replica is shutting down.
func (s *Space) pause() bool {
	ctx, cancel := context.WithTimeout(context.Background(), retryInterval)
	defer cancel()
	s.blockUntil(ctx.Done())
	return s.isOpen()
}

func (s *Space) isOpen() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.closed
}

// rejection returns the fault that Note has recorded, or nil. A hang is no reason to reject a
// write, because it ends without a probe, and so could not be waited for.
func (s *Space) rejection() error {
	if s == nil {
		return nil
	}
	if fault := s.fault.Load(); fault != nil {
		return *fault
	}
	return nil
}

// SpaceGuard rejects log writes while the disk is full or has failed, and makes reads wait for it.
type SpaceGuard struct {
	raft.LogStore
	Space *Space
}

// GetLog implements raft.LogStore. hashicorp/raft panics if it cannot read a committed entry, so GetLog
// repeats the read until it succeeds. At shutdown it ends the calling goroutine, which must be Raft's.
func (l *SpaceGuard) GetLog(index uint64, entry *raft.Log) error {
	for {
		err := l.LogStore.GetLog(index, entry)
		if errors.Is(err, raft.ErrLogNotFound) || (!errors.Is(err, ErrDiskHangs) && !l.Space.Note(err)) {
			return err
		}
		l.Space.failedRead.Store(index)
		if !l.Space.pause() {
			runtime.Goexit()
		}
	}
}

// StoreLog implements raft.LogStore.
func (l *SpaceGuard) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *SpaceGuard) StoreLogs(entries []*raft.Log) error {
	if err := l.Space.rejection(); err != nil {
		return err
	}
	return l.LogStore.StoreLogs(entries)
}

// DeleteRange implements raft.LogStore. It rejects a truncation whose replacement entries could not be
// written.
func (l *SpaceGuard) DeleteRange(first, last uint64) error {
	if fault := l.Space.rejection(); fault != nil {
		if end, err := l.LastIndex(); err != nil || last >= end {
			return fault
		}
	}
	return l.LogStore.DeleteRange(first, last)
}

// spaceKey is the key in the stable store that TrySpace writes to.
var spaceKey = []byte("room")

// TrySpace probes the disk by writing SpaceNeeded bytes to LogFile and deleting them again. It
// blocks if the disk hangs.
func (s *Stores) TrySpace() error {
	return errors.Join(s.Bolt.Set(spaceKey, make([]byte, SpaceNeeded)), s.Bolt.Set(spaceKey, nil))
}
