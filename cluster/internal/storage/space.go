package storage

import (
	"errors"
	"log/slog"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// SpaceNeeded is how many bytes the disk must take before a replica with a full disk goes on. The largest entry is
// smaller.
//
// A replica with a full disk stays up, because it can still answer lookups, and because all replicas may run out
// of space at once. Until its log takes SpaceNeeded bytes again, it is not ready, takes no changes, and does not
// campaign. A small write proves nothing: the entry of an election often fits where larger ones do not.
const SpaceNeeded = 1 << 20

// ErrDiskFull is returned by writes of the log while the disk is full.
var ErrDiskFull = errors.New("the disk is full")

// IsDiskFull reports whether a write failed because the disk is full or a quota is used up. It also looks at the
// text of the error, because bbolt passes some errors of the system on as text.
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

// Space tells whether the disk is full. The first write that does not fit calls Fill. The owner then tries the disk,
// and calls Clear when there is space. A nil *Space is never full.
type Space struct {
	Filled chan struct{} // receives a value each time the disk becomes full
	// Blocked can be received from while Raft's main loop waits for space, as often as wanted.
	Blocked chan struct{}

	mu     sync.Mutex
	err    error         // of the write that did not fit; nil while there is space
	freed  chan struct{} // closed by Clear; nil until the disk was full once
	closed bool          // await returns at once
}

// WarnOfWrite logs that a write to the data path has failed. It does not while the disk is full,
// because such writes are repeated every few seconds, and another line says that the disk is full.
func (s *Space) WarnOfWrite(log *slog.Logger, what string, err error) {
	if s.Full() == nil || !IsDiskFull(err) {
		log.Warn(what, "error", err)
	}
}

// NewSpace returns the Space of a disk that is not full.
func NewSpace() *Space {
	return &Space{Filled: make(chan struct{}, 1), Blocked: make(chan struct{})}
}

// Full returns the error of the write that did not fit, nil while there is space.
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
	s.err, s.freed = err, make(chan struct{})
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

// Close ends all waiting for space, now and later, because the replica closes.
func (s *Space) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.Clear()
}

// await blocks until there is space, and returns false when the replica closes. Only Raft's main loop calls it. That
// loop stands still meanwhile, as if the process were paused.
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

// SpaceGuard refuses to write entries while the disk is full. It returns ErrDiskFull then.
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

// DeleteRange implements raft.LogStore. While the disk is full it keeps the end of the log, because the entries that
// are to replace it would not fit.
func (l *SpaceGuard) DeleteRange(first, last uint64) error {
	if l.Space.Full() != nil {
		if end, err := l.LastIndex(); err != nil || last >= end {
			return ErrDiskFull
		}
	}
	return l.LogStore.DeleteRange(first, last)
}

// spaceKey is the key under which TrySpace writes, beside the term and the vote.
var spaceKey = []byte("room")

// TrySpace writes SpaceNeeded bytes into the file of the log and removes them again. It returns the error of the disk,
// and blocks as long as the disk does.
func (s *Stores) TrySpace() error {
	return errors.Join(s.synced.Set(spaceKey, make([]byte, SpaceNeeded)), s.synced.Set(spaceKey, nil))
}
