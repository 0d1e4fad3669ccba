package storage

import (
	"errors"
	"log/slog"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// SpaceNeeded is how many bytes must be writable before a replica whose disk was full resumes
// writing. The value is larger than any log entry.
//
// A replica with a full disk keeps running, because it can still serve lookups and because all
// replicas may run out of space together. Until a write of this size succeeds, the replica is not
// ready, accepts no changes and does not campaign. A smaller write would prove nothing, because the
// small entry that follows an election often fits even when larger entries do not.
const SpaceNeeded = 1 << 20

// ErrDiskFull is returned by writes of the log while the disk is full.
var ErrDiskFull = errors.New("the disk is full")

// IsDiskFull reports whether err means that the disk is full or a quota is exhausted. It also
// checks the error's text, because bbolt does not wrap every system error.
func IsDiskFull(err error) bool {
	if err == nil {
		return false
	}
	for _, reason := range append(platform.FullErrors(), ErrDiskFull) {
		if errors.Is(err, reason) || strings.Contains(err.Error(), reason.Error()) {
			return true
		}
	}
	return false
}

// Space tracks whether the disk is full. The first write that does not fit calls Fill. The owner
// then probes the disk and calls Clear once there is space. A nil *Space is never full.
type Space struct {
	// Filled is signaled each time the disk becomes full.
	Filled chan struct{}
	// Blocked lets a select statement detect that Raft's main loop is waiting for disk space.
	// Receiving from the channel blocks at all other times.
	Blocked chan struct{}

	mu sync.Mutex
	// err is the error of the write that did not fit, or nil while there is space.
	err error
	// freed is closed by Clear. It is nil until the first Fill.
	freed chan struct{}
	// closed is set by Close, and makes the await method return immediately.
	closed bool
}

// WarnOfWrite logs a failed write to the data path, except when the cause is a disk that is already
// known to be full. The full disk has already been logged once. Logging each failure would repeat
// that message every few seconds, as the write is retried.
func (s *Space) WarnOfWrite(log *slog.Logger, what string, err error) {
	if s.Full() == nil || !IsDiskFull(err) {
		log.Warn(what, "error", err)
	}
}

// NewSpace returns the Space of a disk that is not full.
func NewSpace() *Space {
	return &Space{Filled: make(chan struct{}, 1), Blocked: make(chan struct{})}
}

// Full returns the error of the write that did not fit, or nil while there is space.
func (s *Space) Full() error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Fill records that a write failed with err because the disk is full.
func (s *Space) Fill(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil || s.closed {
		return
	}
	s.err = err
	s.freed = make(chan struct{})
	select {
	case s.Filled <- struct{}{}:
	default:
	}
}

// Clear records that there is space again.
func (s *Space) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		s.err = nil
		close(s.freed)
	}
}

// Close releases all current and future waiters, so that the replica can shut down.
func (s *Space) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.Clear()
}

// await blocks until there is space, and returns false if the replica is shutting down. Only Raft's
// main loop calls await, so this replica looks paused to the other replicas during the wait.
func (s *Space) await() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	again := s.freed
	full := s.err != nil
	s.mu.Unlock()
	for full {
		select {
		case <-again:
			full = false
		case s.Blocked <- struct{}{}:
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.closed
}

// SpaceGuard rejects log writes with ErrDiskFull while the disk is full.
type SpaceGuard struct {
	raft.LogStore
	Space *Space
}

// StoreLog implements raft.LogStore.
func (l *SpaceGuard) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *SpaceGuard) StoreLogs(entries []*raft.Log) error {
	if l.Space.Full() != nil {
		return ErrDiskFull
	}
	return l.LogStore.StoreLogs(entries)
}

// DeleteRange implements raft.LogStore. It rejects truncation while the disk is full, because the
// replacement entries would not fit.
func (l *SpaceGuard) DeleteRange(first, last uint64) error {
	if l.Space.Full() != nil {
		if end, err := l.LastIndex(); err != nil || last >= end {
			return ErrDiskFull
		}
	}
	return l.LogStore.DeleteRange(first, last)
}

// spaceKey is the key in the stable store that TrySpace writes to.
var spaceKey = []byte("room")

// TrySpace probes the disk by writing SpaceNeeded bytes to LogFile and deleting them again. It
// blocks if the disk hangs.
func (s *Stores) TrySpace() error {
	return errors.Join(s.synced.Set(spaceKey, make([]byte, SpaceNeeded)), s.synced.Set(spaceKey, nil))
}
