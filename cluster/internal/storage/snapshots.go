package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// SnapshotStore shows Raft only the newest snapshot of a data path. hashicorp/raft silently restores an older one when
// the newest cannot be read (api.go, restoreSnapshot). With a log that begins behind the newest snapshot it would then
// panic, or lose acknowledged entries. TestRaftTakesNoOlderSnapshot in package cluster tests the workaround.
type SnapshotStore struct {
	raft.SnapshotStore
	host   host.Host
	dir    string                  // the folder of the snapshots
	cover  func(term uint64) error // VoteStore.cover, nil for none
	finish func(id string) error   // DataPath.finishSnapshot, nil for none

	mu   sync.Mutex
	last Entry // the last entry of the newest whole snapshot
}

// newSnapshotStore returns a SnapshotStore over the store below, whose newest snapshot ends at the entry newest.
func newSnapshotStore(below raft.SnapshotStore, dir string, newest Entry) *SnapshotStore {
	return &SnapshotStore{SnapshotStore: below, dir: dir, last: newest}
}

// Newest returns the last entry that the newest snapshot covers, the zero Entry without one.
func (s *SnapshotStore) Newest() Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// List implements raft.SnapshotStore. It returns only the newest snapshot, or an error when that cannot be read.
func (s *SnapshotStore) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.SnapshotStore.List()
	if err != nil {
		return nil, err
	}
	newest := s.Newest()
	if len(list) == 0 {
		if newest.Index > 0 {
			return nil, fmt.Errorf("the snapshot that ends at entry %d cannot be read", newest.Index)
		}
		return nil, nil
	}
	if list[0].Index < newest.Index {
		return nil, fmt.Errorf("the snapshot that ends at entry %d cannot be read", newest.Index)
	}
	return list[:1], nil
}

// Open implements raft.SnapshotStore. The library verifies only the state, but a leader also sends
// the configuration in the metadata to its followers.
func (s *SnapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if files, err := readSnapshotMeta(filepath.Join(s.dir, id)); err == nil { // Otherwise the library fails.
		if err := files.verifyMeta(); err != nil {
			return nil, nil, fmt.Errorf("snapshot %s: %w", id, err)
		}
	}
	return s.SnapshotStore.Open(id)
}

// Create implements raft.SnapshotStore. It refuses a snapshot that is older than the newest one, because it would take
// the registry back behind the beginning of the log. Such a snapshot was delayed. The leader finds the last entry of
// the newest snapshot here, and goes on from there.
func (s *SnapshotStore) Create(
	version raft.SnapshotVersion,
	index, term uint64,
	c raft.Configuration,
	at uint64,
	t raft.Transport,
) (raft.SnapshotSink, error) {
	if newest := s.Newest(); index < newest.Index {
		return nil, fmt.Errorf("the snapshot ends at entry %d, a newer one at %d", index, newest.Index)
	}
	if s.cover != nil {
		if err := s.cover(term); err != nil {
			return nil, err
		}
	}
	sink, err := s.SnapshotStore.Create(version, index, term, c, at, t)
	if err != nil {
		return nil, err
	}
	return &snapshotSink{SnapshotSink: sink, store: s, end: Entry{index, term}}, nil
}

// snapshotSink writes one snapshot.
type snapshotSink struct {
	raft.SnapshotSink
	store  *SnapshotStore
	end    Entry // the last entry that the snapshot covers
	closed bool
	err    error // result of the first Close, because the library returns nil from the second one
}

// Close implements raft.SnapshotSink. When it returns nil, the snapshot survives a power loss, because entries are
// deleted afterwards. The library syncs the folder above, but not the folder of the snapshot itself.
func (s *snapshotSink) Close() error {
	if !s.closed {
		s.closed = true
		s.err = s.finish()
	}
	return s.err
}

// finish closes and syncs the snapshot, and makes it the newest one.
func (s *snapshotSink) finish() error {
	// The library also deletes older snapshots. On Windows that fails while one of them is sent to another replica.
	deleted := s.SnapshotSink.Close()
	if deleted != nil && !platform.IsInUse(deleted) {
		return deleted
	}
	if err := s.store.syncFolder(filepath.Join(s.store.dir, s.ID())); err != nil {
		return errors.Join(deleted, fmt.Errorf("sync snapshot: %w", err))
	}
	if s.store.finish != nil {
		if err := s.store.finish(s.ID()); err != nil {
			return fmt.Errorf("add a checksum to the snapshot: %w", err)
		}
	}
	s.store.removeRemains()
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	if s.end.Index >= s.store.last.Index {
		s.store.last = s.end
	}
	return nil
}

// removeRemains deletes the folders that are left of older snapshots. Those that cannot be deleted
// yet stay until the next time.
func (s *SnapshotStore) removeRemains() {
	folders, _ := filepath.Glob(filepath.Join(s.dir, "*"))
	for _, path := range folders {
		if isRemains(path) {
			_ = os.RemoveAll(path)
		}
	}
}

// isRemains reports whether a folder is what is left of a snapshot that was deleted in part.
func isRemains(path string) bool {
	_, finished := parseSnapshotName(filepath.Base(path))
	_, err := os.Stat(filepath.Join(path, snapshotMeta))
	return finished && errors.Is(err, fs.ErrNotExist)
}

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	s.closed = true
	return s.SnapshotSink.Cancel()
}

// syncFolder makes the names of the files in a folder durable.
func (s *SnapshotStore) syncFolder(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(s.host.Sync(f), f.Close())
}

// sync makes the newest snapshot durable, because an older version may have written it without that.
func (s *SnapshotStore) sync() error {
	list, err := s.List()
	if err != nil {
		return err
	}
	for _, meta := range list {
		if err := s.syncFolder(filepath.Join(s.dir, meta.ID)); err != nil {
			return err
		}
	}
	return s.syncFolder(s.dir)
}
